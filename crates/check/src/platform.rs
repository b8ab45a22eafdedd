//! Tenants, permits and Applications, whose templates a schema cannot validate.

use crate::applications;
use crate::finding::{Diagnostic, Severity};
use crate::input::{is_crd, type_of};
use crate::sandbox::Sandbox;
use application::internal::review::{Review, Updates};
use object::Value;
use std::collections::HashSet;
use tenancy::permit::template::PermitTemplate;
use tenancy::replication::Replication;

const CAPSULE: &str = tenancy::api::GROUP;
const KUBEVELA: &str = "core.oam.dev";
/// The end of the note that an Application's preview has for a `helmchart` component.
pub(crate) const CHART_OMISSION: &str = "is a Helm chart, which only the workflow renders";

/// Installs the manager's CRDs for the groups that `objects` use, except those that the files define themselves.
pub(crate) fn install_crds(sandbox: &Sandbox, objects: &[&Value], previous: &[&Value]) {
    let supplied: HashSet<_> = objects.iter().chain(previous).filter(|o| is_crd(o)).map(|crd| crd.name()).collect();
    let uses = |group| objects.iter().any(|object| type_of(object).0 == group);
    let families =
        [uses(CAPSULE).then(tenancy::api::definitions), uses(KUBEVELA).then(application::api::kinds::definitions)];
    for crds in families.into_iter().flatten().flatten() {
        crds.iter().filter(|crd| !supplied.contains(crd.name())).for_each(|crd| sandbox.assume(crd));
    }
}

/// The result of compiling or rendering one object.
#[derive(Default)]
pub(crate) struct Rendering {
    pub diagnostics: Vec<Diagnostic>,
    /// The objects that an Application would apply.
    pub objects: Vec<Value>,
}

/// Returns a rendering for each object; it is empty for other kinds.
pub(crate) fn render(sandbox: &Sandbox, objects: &[&Value], context: &[&Value], namespace: &str) -> Vec<Rendering> {
    let placed = |object: &Value| in_namespace(object, namespace);
    let definitions: Vec<Value> =
        context.iter().chain(objects).copied().filter(|object| is_definition(object)).map(placed).collect();
    crate::parallel::map(objects, |object| {
        let compiled = match type_of(object) {
            (KUBEVELA, _, "Application") => return application(sandbox, &placed(object), &definitions),
            (KUBEVELA, _, kind) if kind.ends_with("Definition") => application::definition::validate(object),
            (CAPSULE, _, "TenantResource") => Replication::read(&placed(object)).map(drop),
            (CAPSULE, _, "GlobalTenantResource") => Replication::read(object).map(drop),
            (CAPSULE, _, "ResourcePermitTemplate") => PermitTemplate::read(&placed(object)).map(drop),
            (CAPSULE, _, "GlobalResourcePermitTemplate") => PermitTemplate::read(object).map(drop),
            (CAPSULE, _, "CustomQuota" | "GlobalCustomQuota") => tenancy::internal::validate_custom_quota(object),
            (CAPSULE, _, "ResourcePool" | "ResourcePoolClaim") => tenancy::internal::validate_pool_or_claim(object),
            _ => Ok(()),
        };
        compiled.map_or_else(|cause| failure(&cause), |()| Rendering::default())
    })
}

/// What an Application applies.
#[derive(Clone, Default)]
pub(crate) struct Preview {
    /// All objects, apart from those of charts.
    pub objects: Vec<Value>,
    /// The `helmchart` components that its workflow installs.
    pub charts: Vec<String>,
    pub updates: Updates,
}

/// Returns what an Application applies, or `None` if some of its objects are unknown.
pub(crate) fn preview(application: &Value, definitions: &[&Value], namespace: &str) -> Option<Preview> {
    let definitions: Vec<Value> = definitions.iter().map(|definition| in_namespace(definition, namespace)).collect();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().ok()?;
    let review = runtime.block_on(Review::offline(&in_namespace(application, namespace), &definitions));
    let preview = review.preview.ok()?;
    let charts = preview.omissions.into_iter().map(|it| it.component.filter(|_| it.message.ends_with(CHART_OMISSION)));
    Some(Preview { objects: preview.objects, charts: charts.collect::<Option<_>>()?, updates: review.updates })
}

fn in_namespace(object: &Value, default: &str) -> Value {
    let mut object = object.clone();
    if object.namespace().is_empty() {
        object.metadata_mut().insert("namespace", default);
    }
    object
}

/// Returns whether an object is one of the manager's Applications.
pub(crate) fn is_application(object: &Value) -> bool {
    matches!(type_of(object), (KUBEVELA, _, "Application"))
}

/// Returns whether Applications can refer to an object, as to a ComponentDefinition.
pub(crate) fn is_definition(object: &Value) -> bool {
    matches!(type_of(object), (KUBEVELA, _, kind) if kind != "Application")
}

fn application(sandbox: &Sandbox, object: &Value, definitions: &[Value]) -> Rendering {
    applications::rendering(object, &sandbox.block_on(Review::offline(object, definitions)))
}

fn failure(cause: &str) -> Rendering {
    let field = cause.split(": ").next().filter(|path| path.starts_with("spec")).unwrap_or("spec");
    Rendering { diagnostics: vec![Diagnostic::new(Severity::Error, field, cause)], objects: Vec::new() }
}
