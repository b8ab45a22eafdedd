//! Conversion of custom resources by webhooks: the seam.

use object::Value;
use std::future::Future;
use std::pin::Pin;

/// Converts objects between the versions of a CRD.
pub trait Converter: Send + Sync + 'static {
    /// Converts the object to the version `wanted` (`GROUP/VERSION`). The error is the message for the client.
    fn convert<'a>(
        &'a self,
        definition: &'a Value,
        object: Value,
        wanted: &'a str,
    ) -> Pin<Box<dyn Future<Output = Result<Value, String>> + Send + 'a>>;
}

/// Fails every conversion.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoConverter;

impl Converter for NoConverter {
    fn convert<'a>(
        &'a self,
        _definition: &'a Value,
        object: Value,
        _wanted: &'a str,
    ) -> Pin<Box<dyn Future<Output = Result<Value, String>> + Send + 'a>> {
        let text = |key: &str| object.str_at(&[key]).unwrap_or_default();
        let message = format!(
            "conversion webhook for {}, Kind={} failed: webhooks are disabled on this server",
            text("apiVersion"),
            text("kind")
        );
        Box::pin(std::future::ready(Err(message)))
    }
}
