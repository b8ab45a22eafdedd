//! Whether a webhook or a policy is about a request, and in which version of the resource it sees it.

mod criteria;
mod current;
mod versions;

pub(crate) use criteria::{Criteria, MatchAttributes, Rule};
pub(crate) use current::Current;
pub(crate) use versions::Versions;

use super::authorizer::{Check, Requester};
use super::{Attributes, Context, NAMESPACES};
use crate::api::api_version;
use crate::api::response::{Failure, Outcome};
use crate::auth::UserInfo;
use crate::registry::catalogue::{Catalogue, Resource};
use crate::registry::strategy::Part;
use crate::registry::{self, Stored};
use object::status::Qualified;
use object::{Map, Status, Value, map};
use std::collections::HashMap;
use std::sync::Arc;
use store::Revision;

/// A request that is matched against webhooks or policies, with cached lookups.
pub(crate) struct Matching<'a> {
    /// The state of admission.
    pub context: &'a Context,
    /// The attributes of the request.
    pub attributes: Attributes<'a>,
    /// The current catalogue.
    pub catalogue: Arc<Catalogue>,
    stored_namespace: Option<(Stored, Revision)>,
    namespace_labels: Option<Option<Map>>,
    equivalents: Option<Vec<Arc<Resource>>>,
}

/// A version of the request's resource: the one in which a webhook or policy sees it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Place {
    /// The group of the resource.
    pub group: String,
    /// The version of the resource.
    pub version: String,
    /// The kind of the objects.
    pub kind: Kind,
}

/// A group, a version and a kind.
type Kind = (String, String, String);

impl Place {
    fn of(resource: &Resource, subresource: &str) -> Self {
        let kind = match resource.subresource(subresource) {
            Some(subresource) => (subresource.group.clone(), subresource.version.clone(), subresource.kind.clone()),
            None => (resource.group.clone(), resource.version.clone(), resource.kind.clone()),
        };
        Place { group: resource.group.clone(), version: resource.version.clone(), kind }
    }

    /// The `apiVersion` of the objects.
    pub fn api_version(&self) -> String {
        api_version(&self.kind.0, &self.kind.1)
    }
}

impl<'a> Matching<'a> {
    /// A request.
    pub fn new(context: &'a Context, attributes: Attributes<'a>) -> Self {
        Matching {
            context,
            attributes,
            catalogue: context.registry.catalogue(),
            stored_namespace: None,
            namespace_labels: None,
            equivalents: None,
        }
    }

    /// Returns the version of the request.
    pub fn place(&self) -> Place {
        Place::of(self.attributes.resource, self.attributes.subresource)
    }

    /// Returns the version in which the request matches the criteria, or `None`.
    pub async fn find_match(
        &mut self,
        criteria: &Criteria,
        object: Option<&Value>,
        old: Option<&Value>,
    ) -> Outcome<Option<Place>> {
        // Other errors count only if the rules match.
        let Some(place) = self.ruled(criteria) else { return Ok(None) };
        let namespace = self.in_namespace(criteria, object).await;
        if matches!(namespace, Ok(false)) {
            return Ok(None);
        }
        let objects = match &criteria.objects {
            Ok(selector) => {
                let matches = |object: Option<&Value>| object.is_some_and(|o| selector.matches_object(o));
                if !selector.is_empty() && !matches(object) && !matches(old) {
                    return Ok(None);
                }
                Ok(())
            }
            Err(why) => Err(Failure::from(Status::internal(why))),
        };
        namespace?;
        objects?;
        Ok(Some(place))
    }

    /// The version in which the rules mean the request.
    fn ruled(&mut self, criteria: &Criteria) -> Option<Place> {
        if !criteria.excluded.is_empty() && self.among(&criteria.excluded, criteria.equivalent).is_some() {
            return None;
        }
        match &criteria.rules {
            Some(rules) => self.among(rules, criteria.equivalent),
            None => Some(self.place()),
        }
    }

    /// The version in which one of some rules means the request.
    fn among(&mut self, rules: &[Rule], equivalent: bool) -> Option<Place> {
        let attributes = self.attributes;
        let resource = attributes.resource;
        let requested = MatchAttributes {
            operation: attributes.operation,
            group: &resource.group,
            version: &resource.version,
            resource: &resource.plural,
            subresource: attributes.subresource,
            namespace: self.namespace(),
            name: attributes.name,
        };
        if rules.iter().any(|rule| rule.matches(requested)) {
            return Some(self.place());
        }
        if !equivalent {
            return None;
        }
        let catalogue = &self.catalogue;
        let equivalents = self.equivalents.get_or_insert_with(|| equivalents(catalogue, resource));
        let found = rules.iter().find_map(|rule| {
            equivalents.iter().find(|r| {
                let has = requested.subresource.is_empty() || r.subresource(requested.subresource).is_some();
                let requested =
                    MatchAttributes { group: &r.group, version: &r.version, resource: &r.plural, ..requested };
                has && rule.matches(requested)
            })
        })?;
        Some(Place::of(found, attributes.subresource))
    }

    /// The namespace of the request; for a namespace that is its name.
    pub fn namespace(&self) -> &'a str {
        let attributes = self.attributes;
        if self.is_namespace() { attributes.name } else { attributes.namespace }
    }

    fn is_namespace(&self) -> bool {
        self.attributes.resource.group.is_empty() && self.attributes.resource.plural == "namespaces"
    }

    /// Returns whether the request's namespace matches.
    async fn in_namespace(&mut self, criteria: &Criteria, object: Option<&Value>) -> Outcome<bool> {
        let namespace = self.namespace();
        if namespace.is_empty() && !self.is_namespace() {
            return Ok(true);
        }
        let selector = criteria.namespaces.as_ref().map_err(|why| Failure::from(Status::internal(why)))?;
        if selector.is_empty() {
            return Ok(true);
        }
        let written = self.is_namespace() && self.attributes.subresource.is_empty();
        if let Some(object) = object.filter(|_| written) {
            // The labels that it is to have.
            return Ok(selector.matches_object(object));
        }
        if self.namespace_labels.is_none() {
            self.namespace_labels = Some(self.stored_namespace().await?.0.labels());
        }
        let labels = self.namespace_labels.as_ref().and_then(Option::as_ref);
        Ok(selector.matches(labels))
    }

    /// Returns the request's stored Namespace and its revision, or 404.
    async fn stored_namespace(&mut self) -> Outcome<(Stored, Revision)> {
        if let Some(held) = &self.stored_namespace {
            return Ok(held.clone());
        }
        let namespace = self.namespace();
        let Some(entry) = self.context.registry.get_cached(&format!("{NAMESPACES}{namespace}")).await? else {
            return Err(Status::not_found(Qualified { group: "", name: "namespaces" }, namespace).into());
        };
        let found = (registry::stored(&entry)?, entry.mod_revision);
        self.stored_namespace = Some(found.clone());
        Ok(found)
    }

    /// Returns the value of `namespaceObject`, which is null for cluster-scoped resources and Namespaces.
    pub async fn namespace_object(&mut self) -> Outcome<Value> {
        const SHOWN: [&str; 12] = [
            "name",
            "generateName",
            "namespace",
            "uid",
            "resourceVersion",
            "generation",
            "creationTimestamp",
            "deletionTimestamp",
            "deletionGracePeriodSeconds",
            "labels",
            "annotations",
            "finalizers",
        ];
        if self.namespace().is_empty() || self.is_namespace() {
            return Ok(Value::Null);
        }
        let (stored, revision) = self.stored_namespace().await?;
        let Value::Object(mut namespace) = stored.value(revision) else { return Ok(Value::Null) };
        namespace.retain(|key, _| matches!(key, "metadata" | "spec" | "status"));
        if let Some(Value::Object(metadata)) = namespace.get_mut("metadata") {
            metadata.retain(|key, _| SHOWN.contains(&key));
        }
        Ok(Value::Object(namespace))
    }

    /// The request as webhooks and conditions see it, without its objects.
    pub fn request(&self, place: &Place) -> Map {
        let attributes = self.attributes;
        let own = self.place();
        let mut request = map! {
            "kind" => Value::Object(kind(place)),
            "resource" => self.resource(place),
            "requestKind" => Value::Object(kind(&own)),
            "requestResource" => self.resource(&own),
            "operation" => attributes.operation,
            "userInfo" => user_info(attributes.user),
            "dryRun" => attributes.dry_run,
        };
        let texts = [
            ("subResource", attributes.subresource),
            ("requestSubResource", attributes.subresource),
            ("name", attributes.name),
            ("namespace", self.namespace()),
        ];
        for (key, text) in texts.into_iter().filter(|(_, text)| !text.is_empty()) {
            request.insert(key, text);
        }
        request
    }

    /// Returns the value of `request`, which always includes `dryRun`.
    pub fn request_of_expressions(&self, place: &Place) -> Value {
        let mut request = self.request(place);
        request.insert("uid", "");
        request.insert("object", Value::Null);
        request.insert("oldObject", Value::Null);
        request.insert("options", self.attributes.options.clone());
        Value::Object(request)
    }

    /// The resource of a version, as requests name it.
    pub fn resource(&self, place: &Place) -> Value {
        Value::Object(map! {
            "group" => place.group.as_str(),
            "version" => place.version.as_str(),
            "resource" => self.attributes.resource.plural.as_str(),
        })
    }

    /// Returns the values of `authorizer` and `authorizer.requestResource`.
    pub fn authorizer(&self) -> (Requester, Check) {
        let attributes = self.attributes;
        let resource = attributes.resource;
        let requester = Requester::new(self.context.authorizer.clone(), Arc::new(attributes.user.clone()));
        let check = Check::new(requester.clone(), &resource.group, &resource.plural);
        let check = check.with(attributes.subresource, self.namespace(), attributes.name);
        (requester, check)
    }

    /// The resource in a version.
    pub fn resource_in(&self, place: &Place) -> Option<&Arc<Resource>> {
        self.catalogue.resource(&place.group, &place.version, &self.attributes.resource.plural)
    }

    /// Decodes a patched object in a version: sets defaults, and drops the unknown fields of built-in kinds. Returns
    /// those fields, or Go's error message.
    pub fn complete(&self, place: &Place, object: &mut Value) -> Result<Vec<String>, String> {
        let Some(resource) = self.resource_in(place) else { return Ok(Vec::new()) };
        let whole = (resource.group.as_str(), resource.version.as_str(), resource.kind.as_str());
        // There is no schema for other objects, such as Scales or custom resources whose kind was changed.
        let (group, version, kind) = &place.kind;
        let is = |key: &str, wanted: &str| object.str_at(&[key]) == Some(wanted);
        let unchanged = is("apiVersion", &resource.api_version()) && is("kind", &resource.kind);
        if whole != (group.as_str(), version.as_str(), kind.as_str()) || !unchanged && resource.is_custom() {
            return Ok(Vec::new());
        }
        if !unchanged {
            return Err(another(object, &resource.kind));
        }
        if resource.is_custom() {
            return resource.strategy.adopt(object).map(|()| Vec::new());
        }
        let unknown = resource.strategy.receive(object, true)?;
        resource.strategy.present(object);
        Ok(unknown)
    }

    /// Assigns the fields that a webhook changed to it. Only objects in the request's version are tracked.
    pub async fn attribute(&self, place: &Place, before: &Value, after: Value, manager: &str) -> Value {
        let attributes = self.attributes;
        let part = match attributes.subresource {
            "" => Part::Main,
            "status" => Part::Status,
            _ => return after,
        };
        if *place != self.place() {
            return after;
        }
        let ownership = attributes.resource.strategy.ownership();
        let conversions = ownership.conversions();
        loop {
            let now = attributes.now.as_second();
            let owned = ownership.updated(part, before, after.clone(), manager, now, conversions.as_ref());
            if !self.context.registry.convert_missing(attributes.resource, conversions.as_deref()).await {
                return owned;
            }
        }
    }

    /// An object of a version of the resource in another one.
    pub async fn convert(&self, object: Value, from: &Place, to: &Place) -> Outcome<Value> {
        if from.kind == to.kind {
            return Ok(object);
        }
        let plural = &self.attributes.resource.plural;
        let find = |place: &Place| {
            let found = self.catalogue.resource(&place.group, &place.version, plural);
            found.cloned().ok_or_else(|| {
                let (group, version) = (&place.group, &place.version);
                Failure::from(Status::internal(format!(
                    "unable to convert to {group}/{version}, Resource={plural}: unknown kind"
                )))
            })
        };
        let (from, resource) = (find(from)?, find(to)?);
        if from.is_custom() {
            return self.context.registry.convert_external(&from, object, &to.api_version()).await;
        }
        let mut object = object;
        from.strategy.receive(&mut object, false).map_err(Status::internal)?;
        resource.strategy.present(&mut object);
        Ok(object)
    }
}

/// Returns upstream's message for an object whose kind was changed by a patch.
fn another(object: &Value, wanted: &str) -> String {
    let text = |key: &str| object.str_at(&[key]).unwrap_or_default();
    let (kind, api_version) = (text("kind"), text("apiVersion"));
    let (group, version) = api_version.rsplit_once('/').unwrap_or(("", api_version));
    let Some((_, other)) = kinds::find_kind(group, version, kind) else {
        let (kind, api_version) = (object::go::quote(kind), object::go::quote(api_version));
        let scheme = "k8s.io/kubernetes/pkg/api/legacyscheme/scheme.go:30";
        return format!("no kind {kind} is registered for version {api_version} in scheme \"{scheme}\"");
    };
    let read = other.definition().map(|definition| kinds::decode(definition, object.clone()));
    match read {
        Some(Err(why)) => why,
        _ => format!("converting ({version}.{kind}) to (core.{wanted}): unknown conversion"),
    }
}

/// The other versions of a resource, in the order in which they are looked at.
fn equivalents(catalogue: &Catalogue, resource: &Resource) -> Vec<Arc<Resource>> {
    let same = |r: &&Arc<Resource>| {
        let itself = (&r.group, &r.version) == (&resource.group, &resource.version);
        !itself && r.plural == resource.plural && r.storage.prefix == resource.storage.prefix
    };
    let mut found: Vec<Arc<Resource>> = catalogue.resources().filter(same).cloned().collect();
    if let Some(definition) = &resource.definition {
        let versions = definition.versions().iter().enumerate();
        let order: HashMap<&str, usize> = versions.map(|(i, v)| (v.version.as_str(), i)).collect();
        found.sort_by_key(|r| order.get(r.version.as_str()).copied());
    }
    found
}

fn kind(place: &Place) -> Map {
    let (group, version, kind) = &place.kind;
    map! { "group" => group.as_str(), "version" => version.as_str(), "kind" => kind.as_str() }
}

fn user_info(user: &UserInfo) -> Value {
    let mut info = Map::new();
    for (key, text) in [("username", &user.name), ("uid", &user.uid)] {
        if !text.is_empty() {
            info.insert(key, text.as_str());
        }
    }
    if !user.groups.is_empty() {
        info.insert("groups", user.groups.clone());
    }
    if !user.extra.is_empty() {
        let extra: Map = user.extra.iter().map(|(k, v)| (k.as_str(), Value::from(v.clone()))).collect();
        info.insert("extra", Value::Object(extra));
    }
    Value::Object(info)
}
