//! URLs, read as Go's `net/url` reads them, with its error texts.

/// The parts of a URL that rules are about.
#[derive(Debug, Default)]
pub struct Url {
    /// The scheme in lower case; empty where there is none.
    pub scheme: String,
    /// `user:password` as Go writes it, where there is an `@`.
    pub user: Option<String>,
    /// The host with its port.
    pub host: String,
    /// The part after `?`.
    pub query: Option<String>,
    /// The part after `#`, decoded.
    pub fragment: Option<String>,
}

impl Url {
    /// Go's `url.Parse`. The error reads ``parse "TEXT": WHY``.
    pub fn parse(text: &str) -> Result<Self, String> {
        goformat::url::Url::parse(text).map(Url::from)
    }

    /// Go's `url.ParseRequestURI`: no fragments, and an absolute path where there is no scheme.
    pub fn parse_request(text: &str) -> Result<Self, String> {
        goformat::url::Url::parse_request(text).map(Url::from)
    }
}

impl From<goformat::url::Url> for Url {
    fn from(url: goformat::url::Url) -> Self {
        Url { scheme: url.scheme, user: url.user, host: url.host, query: url.query, fragment: url.fragment }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_those_that_go_reads() {
        let url = Url::parse("HTTPS://a%21:p@h:1/x?q=1#f%20g").unwrap();
        assert_eq!((url.scheme.as_str(), url.user.as_deref(), url.host.as_str()), ("https", Some("a%21:p"), "h:1"));
        assert_eq!((url.query.as_deref(), url.fragment.as_deref()), (Some("q=1"), Some("f g")));
        assert_eq!(Url::parse("https://a!@h").unwrap().user.as_deref(), Some("a%21"));
        assert_eq!(Url::parse("https://@h").unwrap().user.as_deref(), Some(""));
        assert_eq!(Url::parse("mailto:x").unwrap().host, "");
    }

    #[test]
    fn errors_are_those_that_go_gives() {
        for (text, why) in [
            ("://", "parse \"://\": missing protocol scheme"),
            ("a b:c", "parse \"a b:c\": first path segment in URL cannot contain colon"),
            ("https://%zz/x", "parse \"https://%zz/x\": invalid URL escape \"%zz\""),
            ("https://h:x/", "parse \"https://h:x/\": invalid port \":x\" after host"),
            ("https://[::1/", "parse \"https://[::1/\": missing ']' in host"),
            ("https://a b/", "parse \"https://a b/\": invalid character \" \" in host name"),
            ("https://a b@h/", "parse \"https://a b@h/\": net/url: invalid userinfo"),
            ("https://h/\n", "parse \"https://h/\\n\": net/url: invalid control character in URL"),
        ] {
            assert_eq!(Url::parse(text).unwrap_err(), why);
        }
        assert_eq!(Url::parse_request("").unwrap_err(), "parse \"\": empty url");
        assert_eq!(Url::parse_request("x").unwrap_err(), "parse \"x\": invalid URI for request");
    }
}
