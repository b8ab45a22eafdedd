//! The state and the interfaces of admission.

use super::plugins::{Configuration, Plugins};
use super::{Attributes, Loopback, Phase, Rounds, Step};
use crate::auth::authorize::Authorizer;
use crate::registry::Registry;
use crate::registry::catalogue::Resource;
use object::Value;
use std::future::ready;
use std::sync::Arc;

/// The dependencies of admission plugins. They read from the registry, and write through the loopback client.
pub(crate) struct Context {
    pub registry: Arc<Registry>,
    pub authorizer: Arc<dyn Authorizer>,
    pub loopback: Loopback,
    /// The enabled plugins.
    pub plugins: Plugins,
    pub configuration: Configuration,
}

/// A built-in member of the admission chain. The methods mean the same as those of the public `Admission` trait.
pub(crate) trait Admit {
    fn mutate<'a>(
        &'a self,
        _context: &'a Context,
        _attributes: Attributes<'a>,
        _object: Option<&'a mut Value>,
        _warnings: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        Box::pin(ready(Ok(false)))
    }

    fn mutate_in<'a>(
        &'a self,
        context: &'a Context,
        attributes: Attributes<'a>,
        object: Option<&'a mut Value>,
        rounds: &'a mut Rounds,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        if rounds.is_second() { Box::pin(ready(Ok(false))) } else { self.mutate(context, attributes, object, warnings) }
    }

    fn validate<'a>(
        &'a self,
        _context: &'a Context,
        _attributes: Attributes<'a>,
        _object: Option<&'a Value>,
        _warnings: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        Box::pin(ready(Ok(())))
    }

    fn configure<'a>(&'a self, _context: &'a Context) -> Step<'a, ()> {
        Box::pin(ready(Ok(())))
    }

    fn name(&self, phase: Phase) -> &'static str;

    fn concerns(&self, resource: &Resource) -> bool;

    fn mutates(&self, resource: &Resource) -> bool {
        self.concerns(resource)
    }
}

/// The configured admission chain, as request handlers call it.
pub(crate) trait Dispatcher: Sync {
    /// Runs mutating admission and returns whether it changed the object. A delete has no object.
    fn mutate<'a>(
        &'a self,
        attributes: Attributes<'a>,
        object: Option<&'a mut Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, bool>;

    /// Runs validating admission.
    fn validate<'a>(
        &'a self,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, ()>;

    /// Reloads the webhook configurations and policies.
    fn configure(&self) -> Step<'_, ()>;

    /// Returns whether any member of the chain may act on a resource.
    fn concerns(&self, resource: &Resource) -> bool;

    /// Returns whether any member of the chain may change the objects of a resource.
    fn mutates(&self, resource: &Resource) -> bool;
}
