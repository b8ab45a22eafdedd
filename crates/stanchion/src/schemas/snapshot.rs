//! Reads the objects of a cluster that decide whether it accepts a manifest.

use client::resources::{CUSTOM_RESOURCE_DEFINITIONS, NAMESPACES};
use client::{Client, ListParams, Resource};
use object::Value;
use object::selector::Labels;
use runtime::internal::for_each_listed;
use std::collections::BTreeMap;

const POLICY_GROUP: &str = "admissionregistration.k8s.io";
const POLICY_KINDS: [&str; 2] = ["ValidatingAdmissionPolicy", "MutatingAdmissionPolicy"];
/// CRDs can be a megabyte each.
const PAGE: u32 = 100;

/// A request that failed.
#[derive(Debug, thiserror::Error)]
#[error("failed to read {resource}: {cause}")]
pub struct ReadError {
    resource: String,
    cause: client::Error,
}

fn reading(resource: &str) -> impl FnOnce(client::Error) -> ReadError {
    move |cause| ReadError { resource: resource.to_owned(), cause }
}

/// The objects to save.
#[derive(Default)]
pub struct Snapshot {
    /// The objects of each resource, by namespace and name.
    pub objects: BTreeMap<String, BTreeMap<(String, String), Value>>,
    /// Whether the user may not read some policies, bindings, parameters or namespaces.
    is_partial: bool,
    /// The missing parts, with the reasons.
    pub warnings: Vec<String>,
}

impl Snapshot {
    /// Reads a cluster. Only the CRDs must be readable.
    pub async fn take(client: &Client) -> Result<Self, ReadError> {
        let mut snapshot = Snapshot::default();
        snapshot.add(&CUSTOM_RESOURCE_DEFINITIONS, list(client, &CUSTOM_RESOURCE_DEFINITIONS, "", "").await?);
        let mut namespaces = snapshot.permitted(list(client, &NAMESPACES, "", "").await)?.unwrap_or_default();
        for kind in POLICY_KINDS {
            snapshot.add_policies(client, kind).await?;
        }
        // Bindings select namespaces by their labels, and an expression can read any field.
        let mut policies = snapshot
            .objects
            .values()
            .flat_map(BTreeMap::values)
            .filter(|it| POLICY_KINDS.contains(&it.str_at(&["kind"]).unwrap_or_default()));
        if !policies.any(|policy| object::json::to_string(policy).contains("namespaceObject")) {
            namespaces
                .retain(|it| it.at(&["metadata", "labels"]).and_then(Value::as_object).is_some_and(|l| l.len() > 1));
        }
        snapshot.add(&NAMESPACES, namespaces);
        Ok(snapshot)
    }

    /// Returns whether an object of a directory that the snapshot lacks is known to be gone. Policies, bindings,
    /// parameters and namespaces work only together.
    pub fn covers(&self, name: &str) -> bool {
        !self.is_partial || name == folder(&CUSTOM_RESOURCE_DEFINITIONS)
    }

    async fn add_policies(&mut self, client: &Client, kind: &str) -> Result<(), ReadError> {
        let served = async |kind: &str| client.preferred_resource(POLICY_GROUP, kind).await.map_err(reading(kind));
        let (Some(of_policies), Some(of_bindings)) = (served(kind).await?, served(&format!("{kind}Binding")).await?)
        else {
            return Ok(());
        };
        let policies = self.permitted(list(client, &of_policies, "", "").await)?;
        let bindings = self.permitted(list(client, &of_bindings, "", "").await)?;
        let (Some(policies), Some(bindings)) = (policies, bindings) else { return Ok(()) };
        for binding in bindings {
            let policy = policies.iter().find(|it| Some(it.name()) == binding.str_at(&["spec", "policyName"]));
            let kind = policy.and_then(|policy| policy.at(&["spec", "paramKind"]));
            let obstacle = match kind.zip(binding.at(&["spec", "paramRef"])) {
                Some((kind, reference)) => self.add_parameters(client, kind, reference).await?,
                None => None,
            };
            // Without its parameters, a binding could deny every object.
            match obstacle {
                Some(why) => self.warnings.push(format!("binding {} is not saved: {why}", binding.name())),
                None => self.add(&of_bindings, vec![binding]),
            }
        }
        self.add(&of_policies, policies);
        Ok(())
    }

    /// Adds the parameters of a binding, or returns why they cannot be saved.
    async fn add_parameters(
        &mut self,
        client: &Client,
        kind: &Value,
        reference: &Value,
    ) -> Result<Option<&'static str>, ReadError> {
        let [api_version, kind] = ["apiVersion", "kind"].map(|key| kind.str_at(&[key]).unwrap_or_default());
        let Some(resource) = client.resource_of(api_version, kind).await.map_err(reading(kind))? else {
            return Ok(Some("the cluster does not serve the kind of its parameters"));
        };
        if resource.group.is_empty() && resource.plural == "secrets" {
            return Ok(Some("its parameters are Secrets"));
        }
        let [namespace, name] = ["namespace", "name"].map(|key| reference.str_at(&[key]).unwrap_or_default());
        let namespace = if resource.namespaced { namespace } else { "" };
        // Without a namespace, each object is validated with the parameters in its own.
        let found = if name.is_empty() || resource.namespaced && namespace.is_empty() {
            list(client, &resource, namespace, name).await
        } else {
            client.api(&resource).find(namespace, name).await.map(Vec::from_iter).map_err(reading(&folder(&resource)))
        };
        let Some(mut parameters) = self.permitted(found)? else { return Ok(Some("its parameters are not readable")) };
        if let Some(selector) = reference.get("selector").map(Labels::from_object) {
            parameters.retain(|parameter| selector.as_ref().is_ok_and(|selector| selector.matches_object(parameter)));
        }
        self.add(&resource, parameters);
        Ok(None)
    }

    /// Turns a missing permission into a warning.
    fn permitted(&mut self, result: Result<Vec<Value>, ReadError>) -> Result<Option<Vec<Value>>, ReadError> {
        match result {
            Err(error) if error.cause.is_forbidden() => {
                self.warnings.push(error.to_string());
                self.is_partial = true;
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    fn add(&mut self, resource: &Resource, objects: Vec<Value>) {
        let keyed = objects.into_iter().map(|it| ((it.namespace().to_owned(), it.name().to_owned()), declared(it)));
        self.objects.entry(folder(resource)).or_default().extend(keyed);
    }
}

/// Returns the name under which the objects of a resource are saved.
fn folder(resource: &Resource) -> String {
    format!("{}.{}", resource.plural, resource.group).trim_end_matches('.').to_owned()
}

/// Lists the objects of a name, or all if it is empty.
async fn list(client: &Client, resource: &Resource, namespace: &str, name: &str) -> Result<Vec<Value>, ReadError> {
    let field_selector = if name.is_empty() { String::new() } else { format!("metadata.name={name}") };
    let (params, mut all) = (ListParams { field_selector, limit: PAGE, ..ListParams::default() }, Vec::new());
    let listed = for_each_listed(&client.api(resource), namespace, params, |object| all.push(object)).await;
    listed.map_err(reading(&folder(resource)))?;
    Ok(all)
}

/// Removes the fields that change without an edit, so that the files of an unchanged cluster stay the same.
fn declared(mut object: Value) -> Value {
    object.remove_at(&["status"]);
    object.remove_at(&["spec", "conversion", "webhook", "clientConfig", "caBundle"]);
    object.remove_at(&["metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration"]);
    object.metadata_mut().retain(|key, value| {
        ["name", "namespace", "labels", "annotations"].contains(&key)
            && value.as_object().is_none_or(|it| !it.is_empty())
    });
    object
}
