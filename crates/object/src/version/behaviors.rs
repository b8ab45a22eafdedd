//! The changes between Kubernetes versions that have no feature gate.

use super::{Version, selected};

macro_rules! behaviors {
    ($($(#[$doc:meta])* $name:ident = $since:literal,)*) => {
        /// A change that applies from one version on. When support for the versions before it ends, delete the name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Behavior {
            $($(#[$doc])* $name,)*
        }

        impl Behavior {
            /// Returns the first version with this behavior.
            pub const fn since(self) -> Version {
                match self {
                    $(Behavior::$name => Version($since),)*
                }
            }
        }
    };
}

// Each row has a name and the minor number of its first version.
behaviors! {
    /// Field errors print values other than strings, numbers and booleans as JSON.
    JsonValuesInErrors = 34,
}

impl Behavior {
    /// Returns whether the selected version has this behavior.
    pub fn is_active(self) -> bool {
        selected() >= self.since()
    }
}
