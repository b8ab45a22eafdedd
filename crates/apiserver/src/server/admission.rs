//! The public interface of admission, through which a program adds its own checks to a server.

use super::Server;
use crate::admission::{Attributes, Dispatcher, Phase, Rounds, Step};
use crate::registry::catalogue::Resource;
use object::Value;

/// Webhooks and policies. Objects are as clients of the request's version see them. Each step gives warnings for the
/// client.
pub trait Admission: Send + Sync + 'static {
    /// May change the object that is to be written (none for a delete); tells whether it did.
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

    /// What [`Admission::mutate`] does, as a step of a [`Chain`](super::chain::Chain): that one lets its steps change an object in two rounds
    /// if anything changed, and of most steps there is nothing to do in the second.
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

    /// May refuse what is about to be written; `object` is none for a delete.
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

    /// Reads what is configured. Called when the server starts and whenever an object of the group
    /// `admissionregistration.k8s.io` was written.
    fn configure<'a>(&'a self, server: &'a Server) -> Step<'a, ()> {
        let _ = server;
        Box::pin(std::future::ready(Ok(())))
    }

    /// Whether anything at all might happen to a resource; where nothing does, objects are not prepared for admission.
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
