//! One admission step after the other.

use super::Server;
use super::admission::Admission;
use crate::admission::Phase::{Mutate, Validate};
use crate::admission::{Attributes, Rounds, Step};
use crate::registry::catalogue::Resource;
use object::Value;

/// A sequence of admission steps. Each sees the result of the previous one, and the first rejection ends the request.
#[derive(Default)]
pub struct Chain(Vec<Box<dyn Admission>>);

impl Chain {
    /// Returns an empty chain, which admits everything.
    pub fn new() -> Self {
        Chain::default()
    }

    /// Appends a step.
    pub fn with(mut self, step: impl Admission) -> Self {
        self.0.push(Box::new(step));
        self
    }
}

impl Admission for Chain {
    fn mutate<'a>(
        &'a self,
        server: &'a Server,
        attributes: Attributes<'a>,
        mut object: Option<&'a mut Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        let (metrics, operation) = (&server.registry.metrics.admission, attributes.operation);
        let all = async move {
            let (mut rounds, mut changed) = (Rounds::default(), false);
            loop {
                for step in self.0.iter().filter(|step| step.mutates(attributes.resource)) {
                    let object = object.as_deref_mut();
                    let one = step.mutate_in(server, attributes, object, &mut rounds, warnings);
                    changed |= metrics.during(step.name(Mutate), operation, Mutate, one).await?;
                }
                if !rounds.next() {
                    return Ok(changed);
                }
            }
        };
        Box::pin(metrics.during_all(operation, Mutate, all))
    }

    fn validate<'a>(
        &'a self,
        server: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        let (metrics, operation) = (&server.registry.metrics.admission, attributes.operation);
        let all = async move {
            for step in self.0.iter().filter(|step| step.concerns(attributes.resource)) {
                let one = step.validate(server, attributes, object, warnings);
                metrics.during(step.name(Validate), operation, Validate, one).await?;
            }
            Ok(())
        };
        Box::pin(metrics.during_all(operation, Validate, all))
    }

    fn configure<'a>(&'a self, server: &'a Server) -> Step<'a, ()> {
        Box::pin(async move {
            for step in &self.0 {
                step.configure(server).await?;
            }
            Ok(())
        })
    }

    fn concerns(&self, resource: &Resource) -> bool {
        self.0.iter().any(|step| step.concerns(resource))
    }

    fn mutates(&self, resource: &Resource) -> bool {
        self.0.iter().any(|step| step.mutates(resource))
    }
}

impl std::fmt::Debug for Chain {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Chain").field("steps", &self.0.len()).finish()
    }
}
