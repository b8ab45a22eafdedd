//! The public interface of admission, through which a program adds its own checks to a server.

use super::Server;
use crate::admission::{Attributes, Dispatcher, Phase, Rounds, Step};
use crate::registry::catalogue::Resource;
use object::Value;

/// An admission step, such as webhooks or policies. Objects are in the request's version. A step may add warnings.
pub trait Admission: Send + Sync + 'static {
    /// Mutates the object and returns whether it changed. A delete has no object.
    fn mutate<'a>(
        &'a self,
        server: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a mut Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        let _ = (server, attributes, object, warnings);
        Box::pin(std::future::ready(Ok(false)))
    }

    /// Runs [`Admission::mutate`] as a step of a [`Chain`](super::chain::Chain). A chain runs a second round if the
    /// object changed in the first, and by default a step skips that round.
    fn mutate_in<'a>(
        &'a self,
        server: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a mut Value>,
        rounds: &'a mut Rounds,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        if rounds.is_second() {
            return Box::pin(std::future::ready(Ok(false)));
        }
        self.mutate(server, attributes, object, warnings)
    }

    /// Validates a write. A delete has no object.
    fn validate<'a>(
        &'a self,
        server: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        let _ = (server, attributes, object, warnings);
        Box::pin(std::future::ready(Ok(())))
    }

    /// Reloads the configuration. Called at start-up and after every write in the group `admissionregistration.k8s.io`.
    fn configure<'a>(&'a self, server: &'a Server) -> Step<'a, ()> {
        let _ = server;
        Box::pin(std::future::ready(Ok(())))
    }

    /// Returns whether the step may act on a resource. If no step does, objects are not prepared for admission.
    fn concerns(&self, resource: &Resource) -> bool {
        let _ = resource;
        false
    }

    /// Upstream's name of the plugin that this is in a phase, under which its time is counted; empty for none.
    fn name(&self, phase: Phase) -> &'static str {
        let _ = phase;
        ""
    }

    /// Whether objects of a resource might be changed.
    fn mutates(&self, resource: &Resource) -> bool {
        self.concerns(resource)
    }
}

/// Admits every request unchanged.
#[derive(Clone, Copy, Debug, Default)]
pub struct AdmitAll;

impl Admission for AdmitAll {}

impl Dispatcher for Server {
    fn mutate<'a>(
        &'a self,
        attributes: Attributes<'a>,
        object: Option<&'a mut Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        self.options.admission.mutate(self, attributes, object, warnings)
    }

    fn validate<'a>(
        &'a self,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        self.options.admission.validate(self, attributes, object, warnings)
    }

    fn configure(&self) -> Step<'_, ()> {
        self.options.admission.configure(self)
    }

    fn concerns(&self, resource: &Resource) -> bool {
        self.options.admission.concerns(resource)
    }

    fn mutates(&self, resource: &Resource) -> bool {
        self.options.admission.mutates(resource)
    }
}
