//! Steps of the admission chain of a server in the same process.

use super::{Context, Request, marks};
use apiserver::Server;
use apiserver::admission::{Admission, Attributes, Phase, Step};
use apiserver::answer::Failure;
use apiserver::catalogue::Resource;
use client::Client;
use object::{Status, Value};
use std::sync::Arc;
use tenancy::internal::Rejection;

/// One phase of the manager's admission.
pub struct Managed(pub super::Admission, pub Phase);

impl Admission for Managed {
    fn mutate<'a>(
        &'a self,
        _: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a mut Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        Box::pin(async move {
            let Some(object) = object.filter(|_| self.1 == Phase::Mutate) else { return Ok(false) };
            let request = request(&attributes);
            let submitted = (request.resource == "namespaces").then(|| object.clone());
            let prepared = self.0.prepare(&request, object, attributes.dry_run).await;
            let changed = prepared.map_err(|why| failure(&attributes, why))?;
            warnings.extend(submitted.iter().flat_map(|it| marks::warnings(&request, it, object)));
            Ok(changed)
        })
    }

    fn validate<'a>(
        &'a self,
        _: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        Box::pin(async move {
            if self.1 != Phase::Validate {
                return Ok(());
            }
            let mut context = Context { dry_run: attributes.dry_run, warnings };
            let admitted = self.0.admit_with(&request(&attributes), attributes.options, object, &mut context).await;
            admitted.map_err(|why| failure(&attributes, why))
        })
    }

    fn concerns(&self, _: &Resource) -> bool {
        // Objects of any kind may be protected.
        true
    }

    fn mutates(&self, resource: &Resource) -> bool {
        // Namespaces are assigned to tenants, and their objects are labelled.
        self.1 == Phase::Mutate
            && (resource.group == crate::kinds::GROUP || resource.namespaced || resource.plural == "namespaces")
    }
}

/// The admission step of a server without a manager. It rejects the writes of tenants that nothing else checks.
#[derive(Clone, Default)]
pub struct Unmanaged(Arc<tenancy::internal::Unmanaged>);

impl Unmanaged {
    /// Activates the step if the stored data need it.
    pub async fn open(&self, client: Client) {
        self.0.open(client).await;
    }
}

impl Admission for Unmanaged {
    fn validate<'a>(
        &'a self,
        _: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        _: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        Box::pin(
            async move { self.0.validate(&request(&attributes), object).await.map_err(|it| failure(&attributes, it)) },
        )
    }

    fn concerns(&self, _: &Resource) -> bool {
        self.0.is_active()
    }

    fn mutates(&self, _: &Resource) -> bool {
        false
    }
}

fn request<'a>(attributes: &Attributes<'a>) -> Request<'a> {
    Request {
        operation: attributes.operation,
        group: &attributes.resource.group,
        resource: &attributes.resource.plural,
        kind: &attributes.resource.kind,
        subresource: attributes.subresource,
        namespace: attributes.namespace,
        name: attributes.name,
        user: &attributes.user.name,
        groups: &attributes.user.groups,
        old: attributes.old,
        now: attributes.now,
    }
}

fn failure(attributes: &Attributes<'_>, rejection: Rejection) -> Failure {
    rejection.into_status(|why| Status::forbidden(attributes.resource.qualified(), attributes.name, &why)).into()
}
