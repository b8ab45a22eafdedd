//! URLs, read and taken apart as Go's `net/url` does.

use std::any::Any;

use crate::value::{Error, Map, Opaque, Result, Value};

/// A URL: type `kubernetes.URL`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Url(goformat::url::Url);

impl Url {
    /// Parses an absolute URI or an absolute path.
    pub(crate) fn parse(text: &str) -> std::result::Result<Self, String> {
        goformat::url::Url::parse_request(text).map(Url)
    }
}

impl Opaque for Url {
    fn type_name(&self) -> &'static str {
        "kubernetes.URL"
    }
    fn equals(&self, other: &dyn Opaque) -> bool {
        other.as_any().downcast_ref() == Some(self)
    }
    fn as_any(&self) -> &dyn Any {
        self
    }
}

/// `url(text)`
pub(crate) fn url<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    match args {
        [Value::String(text)] => Url::parse(text)
            .map(Value::opaque)
            .map_err(|why| Error::new(format!("URL parse error during conversion from string: {why}"))),
        _ => Err(Error::mismatch()),
    }
}

/// `isURL(text)`
pub(crate) fn is_url<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    match args {
        [Value::String(text)] => Ok(Value::Bool(Url::parse(text).is_ok())),
        _ => Err(Error::mismatch()),
    }
}

fn only<'s>(args: &'s [Value<'_>]) -> Result<&'s goformat::url::Url> {
    match args {
        [value] => value.downcast::<Url>().map(|url| &url.0).ok_or_else(Error::mismatch),
        _ => Err(Error::mismatch()),
    }
}

/// `url.getScheme()`
pub(crate) fn scheme<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    Ok(Value::shared(&*only(args)?.scheme))
}

/// `url.getHost()`
pub(crate) fn host<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    Ok(Value::shared(&*only(args)?.host))
}

/// `url.getHostname()`
pub(crate) fn hostname<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    Ok(Value::shared(only(args)?.split_port().0))
}

/// `url.getPort()`
pub(crate) fn port<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    Ok(Value::shared(only(args)?.split_port().1))
}

/// `url.getEscapedPath()`
pub(crate) fn escaped_path<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    Ok(Value::shared(&*only(args)?.escaped_path))
}

/// `url.getQuery()`
pub(crate) fn query<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let entries = only(args)?
        .parameters()
        .into_iter()
        .map(|(key, values)| (Value::shared(key), Value::list(values.into_iter().map(Value::shared).collect())));
    Ok(Value::Map(Map::new(entries)))
}
