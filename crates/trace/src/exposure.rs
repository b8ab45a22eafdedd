//! The released subset of [`confidential::Exposure`].

/// How much of a value a trace may show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// Everything except the Secrets that it embeds.
    Visible,
    /// A Secret: everything except its data and its annotations, in which tools store copies of it.
    Secret,
    /// An object that is encrypted at rest: only its type, and its metadata except for the annotations.
    Encrypted,
    /// The metadata of a Secret or an encrypted object.
    Metadata,
    /// Only the keys of maps.
    Masked,
}

impl From<Exposure> for confidential::Exposure {
    fn from(exposure: Exposure) -> Self {
        match exposure {
            Exposure::Visible => Self::Visible,
            Exposure::Secret => Self::Secret,
            Exposure::Encrypted => Self::Encrypted,
            Exposure::Metadata => Self::Metadata,
            Exposure::Masked => Self::Masked,
        }
    }
}
