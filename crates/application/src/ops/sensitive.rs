//! The names of properties that hold credentials.

/// The endings of such names, in lowercase and without separators.
const CREDENTIALS: [&str; 16] = [
    "accesskey",
    "accesskeyid",
    "apikey",
    "apikeys",
    "connectionstring",
    "credential",
    "credentials",
    "dsn",
    "passphrase",
    "passwd",
    "password",
    "passwords",
    "privatekey",
    "secret",
    "secretkey",
    "token",
];
/// The endings of the names of properties that only refer to a Secret.
const REFERENCES: [&str; 5] = ["pullsecret", "secretkeyref", "secretname", "secretref", "tlssecret"];

/// What the name of a property implies about its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Meaning {
    /// It is a credential.
    Credential,
    /// It names a Secret, or a key of one.
    Reference,
    /// The name implies nothing.
    Other,
}

impl Meaning {
    /// Classifies a name, regardless of its case and its separators.
    pub fn of(name: &str) -> Meaning {
        let name: String = name.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect();
        let ends_in = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
        if ends_in(&REFERENCES) || name.contains("existing") && ends_in(&["secret", "secretkey"]) {
            Meaning::Reference
        } else if ends_in(&CREDENTIALS) {
            Meaning::Credential
        } else {
            Meaning::Other
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_and_separators_do_not_matter() {
        let credentials = "api_key private-key API.KEY clientSecret db_passwd credential awsCredentials accessKey \
            AWS_SECRET_ACCESS_KEY secretKey SENTRY_DSN connection-string existingPassword";
        for (names, meaning) in [
            (credentials, Meaning::Credential),
            ("secretName secret_ref secretKeyRef existingSecret existingSecretKey imagePullSecret", Meaning::Reference),
            ("key image imagePullSecrets tokenTTL passwordFile", Meaning::Other),
        ] {
            names.split_whitespace().for_each(|name| assert_eq!(Meaning::of(name), meaning, "{name}"));
        }
    }
}
