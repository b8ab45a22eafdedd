//! The objects that the `ref-objects` components of a version refer to.

use confidential::{Scope, SealingKey, UnsealError, has_sealed_values};
use object::Value;

use super::Known;
use crate::api::error::Error;
use crate::api::spec::{Component, bare};
use crate::multicluster::Fleet;
use crate::multicluster::actor::Actor;
use crate::render::{Definitions, ref_objects};

impl Known {
    /// Reads the objects of the components that have none yet, with the permissions of `actor`.
    pub(crate) async fn load_referred(
        &mut self,
        fleet: &Fleet,
        actor: Option<&Actor>,
        namespace: &str,
        components: &[Component],
    ) -> Result<(), Error> {
        for component in components {
            if self.lacks_referred(component) {
                let sources = ref_objects::referred(fleet, actor, namespace, component).await;
                let sources = sources.map_err(|error| Error::within(format!("component {}", component.name), error))?;
                self.referred.insert(component.name.clone(), sources.iter().map(ref_objects::portable).collect());
                self.sources.extend(sources);
            }
        }
        Ok(())
    }

    /// Returns whether a component refers to objects that are not loaded.
    pub(crate) fn lacks_referred(&self, component: &Component) -> bool {
        bare(&component.kind) == "ref-objects" && !self.referred.contains_key(&component.name)
    }

    /// Returns whether a component refers to a Secret that a revision has recorded in sealed form.
    pub(crate) fn is_sealed(&self, component: &Component) -> bool {
        self.referred(&component.name).iter().any(has_sealed_values)
    }

    /// Discards the recorded objects of a component.
    pub(crate) fn forget_referred(&mut self, component: &Component) {
        self.referred.remove(&component.name);
    }

    /// Restores the recorded Secrets of a component of an Application.
    pub(crate) fn unseal(
        &mut self,
        key: &SealingKey,
        application: &Value,
        component: &Component,
    ) -> Result<(), UnsealError> {
        let scope = Scope::Revisions { namespace: application.namespace(), application: application.name() };
        let sources = self.sources.iter().map(|it| key.unseal_secret(scope, it)).collect::<Result<Vec<_>, _>>()?;
        let objects = ref_objects::recorded(&sources, application.namespace(), component);
        self.referred.extend(objects.map(|objects| (component.name.clone(), objects)));
        Ok(())
    }
}
