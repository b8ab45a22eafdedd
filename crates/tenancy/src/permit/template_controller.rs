//! The controller of both kinds of permit templates: it reports whether they are valid, and where they are available.

use super::template::PermitTemplate;
use crate::resources::conditions;
use crate::shared::Shared;
use client::{Cache, Queue};
use object::Value;
use runtime::internal::controller::{Controller, Error, Handle, is_declared_change};
use runtime::status::{self, Condition};
use std::sync::Arc;
use std::time::Duration;

pub(crate) struct PermitTemplates {
    shared: Arc<Shared>,
}

impl Controller for PermitTemplates {
    const NAME: &'static str = "permit-templates";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.shared.permit_templates, &self.shared.global_permit_templates]
    }

    async fn reconcile(&self, handle: &Handle, (): &mut ()) -> Result<Option<Duration>, Error> {
        let build = |object: &Value| {
            let template = PermitTemplate::read(object);
            let condition = template.as_ref().map_or_else(Condition::failed, |_| Condition::ready());
            let mut wanted = conditions(object, &[condition], status::generation(object), self.shared.now());
            wanted.insert("observedGeneration", status::generation(object));
            if object.namespace().is_empty() {
                // An invalid template is available nowhere.
                wanted.insert("namespaces", template.map(|it| self.namespaces(&it)).unwrap_or_default());
            }
            status::difference(object.get("status"), wanted)
        };
        handle.patch_status(build).await.map(|()| None)
    }
}

impl PermitTemplates {
    /// Creates the controller, and queues the templates with selectors whenever a namespace changes.
    pub fn new(shared: Arc<Shared>, queue: &Queue) -> Self {
        let (global, queue) = (Arc::downgrade(&shared.global_permit_templates), queue.clone());
        shared.tenancy.namespaces.subscribe(move |change| {
            if let Some(global) = global.upgrade().filter(|_| is_declared_change(change)) {
                for template in global.list().iter().filter(|it| it.at(&["spec", "namespaceSelectors"]).is_some()) {
                    queue.add(template.name().to_owned());
                }
            }
        });
        PermitTemplates { shared }
    }

    fn namespaces(&self, template: &PermitTemplate) -> Vec<Value> {
        if template.namespaces.is_none() {
            return vec!["*".into()];
        }
        let all = self.shared.tenancy.every_namespace();
        all.iter().filter(|namespace| template.is_for(namespace)).map(|namespace| namespace.name().into()).collect()
    }
}
