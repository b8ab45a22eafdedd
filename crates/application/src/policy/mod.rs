//! Resource policies, which control how the objects of an Application are applied and deleted.

mod error;
pub mod placement;
pub(crate) mod schema;

use std::borrow::Cow;

use keeper::internal::restore::Edits;
use object::{Value, json, map};

use crate::api::spec::{bare, list, text};
use crate::api::view::{Item, SpecView};
use crate::api::{field, names};
use crate::merge::three_way::{Rights, Strategy};
pub(crate) use error::Error;

/// The selector of a rule. An object must match every list that is set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selector {
    lists: Vec<(Field, Vec<String>)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Field {
    Label(&'static str),
    /// The labels of a type with and without its version.
    Type([&'static str; 2]),
    Kind,
    Name,
}

const FIELDS: [(&str, Field); 6] = [
    ("componentNames", Field::Label(names::COMPONENT)),
    ("componentTypes", Field::Type([names::WORKLOAD_TYPE, names::BARE_WORKLOAD_TYPE])),
    ("oamTypes", Field::Label(names::RESOURCE_TYPE)),
    ("traitTypes", Field::Type([names::TRAIT_TYPE, names::BARE_TRAIT_TYPE])),
    ("resourceTypes", Field::Kind),
    ("resourceNames", Field::Name),
];

impl Selector {
    /// Reads a selector.
    ///
    /// # Errors
    ///
    /// If it selects nothing: a rule that never applies is a mistake.
    fn read(selector: Option<&Value>, path: &str) -> Result<Self, Error> {
        let mut lists = Vec::new();
        for (name, field) in FIELDS {
            let given = selector.and_then(|selector| selector.get(name)).and_then(Value::as_array).unwrap_or_default();
            let mut values: Vec<String> = given.iter().filter_map(Value::as_str).map(str::to_owned).collect();
            if name == "oamTypes" {
                // KubeVela's documentation calls the role COMPONENT, but its label has WORKLOAD.
                values.iter_mut().filter(|value| *value == "COMPONENT").for_each(|value| "WORKLOAD".clone_into(value));
            }
            if !values.is_empty() {
                lists.push((field, values));
            }
        }
        if lists.is_empty() {
            return Err(Error::EmptySelector { rule: path.to_owned() });
        }
        Ok(Selector { lists })
    }

    /// Returns whether an object matches.
    pub fn matches(&self, object: &Value) -> bool {
        self.lists.iter().all(|(field, values)| {
            let is_listed =
                |value: Option<&str>| values.iter().any(|wanted| !wanted.is_empty() && Some(wanted.as_str()) == value);
            match field {
                Field::Label(label) => is_listed(object.label(label)),
                Field::Type(labels) => labels.iter().any(|label| is_listed(object.label(label))),
                Field::Kind => is_listed(object.str_at(&["kind"])),
                Field::Name => is_listed(Some(object.name())),
            }
        })
    }
}

/// Types of policies that need no definition.
pub(crate) const BUILT_IN: [&str; 12] = [
    "apply-once",
    "debug",
    "env-binding",
    "envbinding",
    "garbage-collect",
    "override",
    "read-only",
    "replication",
    "resource-update",
    "shared-resource",
    "take-over",
    "topology",
];

/// Types of policies that govern how objects are applied and deleted.
const RESOURCE_POLICIES: [&str; 6] =
    ["apply-once", "garbage-collect", "read-only", "resource-update", "shared-resource", "take-over"];

/// The occasion on which an object is garbage-collected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Collect {
    /// When a version no longer has it.
    #[default]
    OnUpdate,
    /// When the Application is deleted.
    OnDelete,
    /// Never.
    Never,
}

/// The deletion propagation of a garbage-collected object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Propagation {
    /// The object itself stays, without its labels.
    Orphan,
    /// Its dependents are deleted too.
    Cascading,
}

/// `garbage-collect`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GarbageCollect {
    /// The number of revisions to retain. With `None`, the flag decides.
    pub revision_limit: Option<usize>,
    /// Objects of earlier versions stay until their tracker is deleted by hand.
    pub keep_legacy: bool,
    /// Earlier versions are collected even if the workflow failed.
    pub continue_on_failure: bool,
    /// Whether dependents are deleted before their dependencies.
    pub by_dependency: bool,
    pub(crate) rules: Vec<(Selector, Collect, Option<Propagation>)>,
}

/// The stage in which a rule of `apply-once` takes effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// A new version is applied.
    Update,
    /// Drift is corrected.
    Keep,
}

/// A rule of `apply-once`: the fields whose live value stays; `*` for all of them.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ApplyOnceRule {
    selector: Selector,
    paths: Vec<String>,
    affects: Option<Stage>,
}

/// All resource policies of an Application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policies {
    /// `garbage-collect`.
    pub collect: GarbageCollect,
    /// `apply-once` without rules: objects are recorded, but their drift is not corrected.
    pub apply_once: bool,
    apply_once_rules: Vec<ApplyOnceRule>,
    read_only: Vec<Selector>,
    take_over: Vec<Selector>,
    shared: Vec<Selector>,
    updates: Vec<(Selector, Strategy)>,
    /// The result of [`Policies::list_of`], as JSON.
    source: String,
}

impl Policies {
    /// Reads `spec.policies` of an Application. Policies of one type are combined, and those of other types are ignored.
    ///
    /// # Errors
    ///
    /// If a rule has a selector that matches nothing, or an unknown value.
    pub fn read(application: &Value) -> Result<Self, String> {
        Ok(Policies::parse(application)?)
    }

    /// Like [`Policies::read`], with the cause of an error.
    pub(crate) fn parse(application: &Value) -> Result<Self, Error> {
        let unknown =
            |rule, field, noun, value: &str| Error::UnknownValue { rule, field, noun, value: value.to_owned() };
        let mut all = Policies { source: json::to_string(&Policies::list_of(application)), ..Policies::default() };
        let mut has_apply_once = false;
        let (mut once_enabled, mut has_once_rules) = (false, false);
        for (index, Item { name, kind, properties, .. }) in SpecView::of(application).policies.iter().enumerate() {
            let path = if name.is_empty() { format!("spec.policies[{index}]") } else { format!("policy {name}") };
            let flag = |key| properties.get(key).and_then(Value::as_bool).unwrap_or_default();
            let rules = properties.get("rules").and_then(Value::as_array);
            let rules = rules.unwrap_or_default().iter().enumerate().map(|(index, rule)| {
                let path = format!("{path}: rules[{index}]");
                Selector::read(rule.get("selector"), &path).map(|selector| (selector, rule, path))
            });
            match bare(kind) {
                "garbage-collect" => {
                    let collect = &mut all.collect;
                    let limit = properties.get("applicationRevisionLimit").and_then(Value::as_int);
                    let limit = limit.and_then(|limit| usize::try_from(limit).ok());
                    collect.revision_limit = collect.revision_limit.or(limit);
                    collect.keep_legacy |= flag("keepLegacyResource");
                    collect.continue_on_failure |= flag("continueOnFailure");
                    collect.by_dependency |= properties.str_at(&["order"]) == Some("dependency");
                    for rule in rules {
                        let (selector, rule, path) = rule?;
                        let strategy = match rule.str_at(&["strategy"]).unwrap_or("onAppUpdate") {
                            "" | "onAppUpdate" => Collect::OnUpdate,
                            "onAppDelete" => Collect::OnDelete,
                            "never" => Collect::Never,
                            other => return Err(unknown(path, "strategy", "strategy", other)),
                        };
                        let propagation = match rule.str_at(&["propagation"]) {
                            None | Some("") => None,
                            Some("orphan") => Some(Propagation::Orphan),
                            Some("cascading") => Some(Propagation::Cascading),
                            Some(other) => return Err(unknown(path, "propagation", "propagation", other)),
                        };
                        collect.rules.push((selector, strategy, propagation));
                    }
                }
                "apply-once" => {
                    has_apply_once = true;
                    once_enabled |= flag("enable");
                    has_once_rules |= properties.get("rules").is_some_and(|rules| !rules.is_null());
                    for rule in rules {
                        let (selector, rule, path) = rule?;
                        let paths = rule.at(&["strategy", "path"]).and_then(Value::as_array).unwrap_or_default();
                        let affects = match rule.str_at(&["strategy", "affect"]) {
                            None | Some("" | "always") => None,
                            Some("onUpdate") => Some(Stage::Update),
                            Some("onStateKeep") => Some(Stage::Keep),
                            Some(other) => return Err(unknown(path, "strategy.affect", "value", other)),
                        };
                        all.apply_once_rules.push(ApplyOnceRule {
                            selector,
                            paths: paths.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
                            affects,
                        });
                    }
                }
                kind @ ("read-only" | "take-over" | "shared-resource") => {
                    let selectors = match kind {
                        "read-only" => &mut all.read_only,
                        "take-over" => &mut all.take_over,
                        _ => &mut all.shared,
                    };
                    for rule in rules {
                        selectors.push(rule?.0);
                    }
                }
                "resource-update" => {
                    for rule in rules {
                        let (selector, rule, path) = rule?;
                        let fields = rule.at(&["strategy", "recreateFields"]).and_then(Value::as_array);
                        let fields = fields.unwrap_or_default().iter().filter_map(Value::as_str);
                        let replace = match rule.str_at(&["strategy", "op"]) {
                            None | Some("" | "patch") => false,
                            Some("replace") => true,
                            Some(other) => return Err(unknown(path, "strategy.op", "operation", other)),
                        };
                        let strategy = Strategy { replace, recreate_fields: fields.map(str::to_owned).collect() };
                        all.updates.push((selector, strategy));
                    }
                }
                _ => {}
            }
        }
        let is_addon = application.label(names::ADDON).is_some();
        all.apply_once = if has_apply_once { once_enabled && !has_once_rules } else { is_addon };
        if !once_enabled {
            all.apply_once_rules.clear();
        }
        Ok(all)
    }

    /// Returns the resource policies of an Application as a list, including the implicit one of an addon.
    pub(crate) fn list_of(application: &Value) -> Value {
        let is = |policy: &Value, kinds: &[&str]| kinds.contains(&bare(&text(policy, "type")));
        let mut all = list(application, &["spec", "policies"]).to_vec();
        all.retain(|policy| is(policy, &RESOURCE_POLICIES));
        if application.label(names::ADDON).is_some() && !all.iter().any(|policy| is(policy, &["apply-once"])) {
            all.push(map! { "type" => "apply-once", "properties" => map! { "enable" => true } }.into());
        }
        Value::Array(all)
    }

    /// Reads the result of [`Policies::list_of`] for a version that has been accepted. KubeVela accepts rules with an
    /// empty selector, which match nothing.
    pub(crate) fn from_list(mut policies: Value) -> Result<Self, Error> {
        for policy in policies.as_array_mut().into_iter().flatten() {
            if let Some(rules) = policy.get_mut("properties").and_then(|it| it.get_mut("rules")?.as_array_mut()) {
                rules.retain(|rule| Selector::read(rule.get("selector"), "").is_ok());
            }
        }
        Policies::parse(&map! { "spec" => map! { "policies" => policies } }.into())
    }

    /// Returns the list from which the policies were read.
    pub(crate) fn to_list(&self) -> Value {
        json::parse(self.source.as_bytes()).unwrap_or_else(|_| Value::Array(Vec::new()))
    }

    /// Reads only the `garbage-collect` policies of an Application, strictly. No other policy affects its deletion.
    pub(crate) fn for_deletion(application: &Value) -> Result<Self, Error> {
        let mut all = list(application, &["spec", "policies"]).to_vec();
        all.retain(|policy| bare(&text(policy, "type")) == "garbage-collect");
        let application = map! { "spec" => map! { "policies" => all } }.into();
        schema::validate(&application)?;
        Policies::parse(&application)
    }

    /// Returns the changes of other clients that stay in the object of a manifest.
    pub(crate) fn edits(&self, manifest: &Value) -> Edits {
        let mut selectors = self.apply_once_rules.iter().map(|rule| &rule.selector).chain(&self.take_over);
        if self.apply_once || selectors.any(|selector| selector.matches(manifest)) {
            return Edits::Any;
        }
        if self.take_over.is_empty() { Edits::None } else { Edits::Keys }
    }

    /// Returns only the `read-only` rules. No later version gets to delete an object that the Application last only read.
    pub(crate) fn into_read_only(self) -> Self {
        Policies { read_only: self.read_only, ..Policies::default() }
    }

    /// Returns whether any rule records objects in the root tracker.
    pub(crate) fn uses_root(&self) -> bool {
        self.collect.rules.iter().any(|rule| rule.1 != Collect::OnUpdate)
    }

    /// Returns whether garbage collection must leave an object in place.
    pub(crate) fn protects(&self, object: &Value) -> bool {
        let is_kept_by_chart =
            object.annotation(names::PRODUCER) == Some(names::HELM_PRODUCER) && is_kept_by_helm(object);
        is_kept_by_chart
            || self.rights(object).read_only
            || self.collects(object) == Collect::Never
            || self.propagation(object) == Some(Propagation::Orphan)
    }

    /// Returns when an object is garbage-collected.
    pub fn collects(&self, object: &Value) -> Collect {
        self.rule(object).map(|rule| rule.1).unwrap_or_default()
    }

    /// Returns the deletion propagation of an object. With `None`, the server decides.
    pub fn propagation(&self, object: &Value) -> Option<Propagation> {
        self.collect.rules.iter().filter(|rule| rule.0.matches(object)).find_map(|rule| rule.2)
    }

    fn rule(&self, object: &Value) -> Option<&(Selector, Collect, Option<Propagation>)> {
        self.collect.rules.iter().find(|rule| rule.0.matches(object))
    }

    /// Returns the permissions for a live object.
    pub fn rights(&self, object: &Value) -> Rights {
        let matches = |selectors: &[Selector]| selectors.iter().any(|selector| selector.matches(object));
        Rights {
            take_over: matches(&self.take_over),
            shared: matches(&self.shared),
            read_only: matches(&self.read_only),
        }
    }

    /// Returns the update strategy of an object.
    pub fn strategy(&self, object: &Value) -> Strategy {
        self.updates.iter().find(|(selector, _)| selector.matches(object)).map(|(_, s)| s.clone()).unwrap_or_default()
    }

    /// Returns the manifest to apply at a stage, with the live values of the fields that `apply-once` names. Returns `None` if the
    /// object was deleted and must not be recreated.
    ///
    /// # Errors
    ///
    /// If a path is not in the live object.
    pub fn once<'a>(
        &self,
        object: &'a Value,
        live: Option<&Value>,
        stage: Stage,
    ) -> Result<Option<Cow<'a, Value>>, String> {
        let matching = |rule: &&ApplyOnceRule| {
            rule.affects.is_none_or(|affects| affects == stage) && rule.selector.matches(object)
        };
        let Some(rule) = self.apply_once_rules.iter().find(matching) else { return Ok(Some(Cow::Borrowed(object))) };
        let Some(live) = live else {
            return Ok((stage == Stage::Update).then_some(Cow::Borrowed(object)));
        };
        if rule.paths.iter().any(|path| path == "*") {
            return Ok(Some(Cow::Owned(live.clone())));
        }
        let mut merged = object.clone();
        for path in &rule.paths {
            let steps = field::steps(path);
            let value =
                field::at(live, &steps).ok_or_else(|| format!("apply-once: no field {path} in the live object"))?;
            field::put(&mut merged, &steps, value.clone());
        }
        Ok(Some(Cow::Owned(merged)))
    }
}

/// Returns whether Helm leaves an object of a release in place.
pub(crate) fn is_kept_by_helm(object: &Value) -> bool {
    object.annotation("helm.sh/resource-policy").is_some_and(|it| it.trim().eq_ignore_ascii_case("keep"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn policies(policies: &str) -> Result<Policies, String> {
        Policies::read(&json::parse(format!(r#"{{"spec":{{"policies":{policies}}}}}"#).as_bytes()).unwrap_or_default())
    }

    fn object(text: &str) -> Value {
        json::parse(text.as_bytes()).unwrap_or_default()
    }

    const DEPLOYMENT: &str = r#"{"kind":"Deployment","metadata":{"name":"web","labels":{"app.oam.dev/component":"c","app.oam.dev/resourceType":"WORKLOAD"}},"spec":{"replicas":1}}"#;

    #[test]
    fn rules_select_by_everything_that_is_given() {
        for (selector, matches) in [
            (r#"{"resourceTypes":["Deployment"]}"#, true),
            (r#"{"resourceTypes":["Deployment"],"componentNames":["other"]}"#, false),
            (r#"{"componentNames":["x","c"],"resourceNames":["web"]}"#, true),
            (r#"{"oamTypes":["COMPONENT"]}"#, true),
            (r#"{"traitTypes":[""]}"#, false),
        ] {
            let read = policies(&format!(
                r#"[{{"type":"garbage-collect","properties":{{"rules":[{{"selector":{selector},"strategy":"never"}}]}}}}]"#
            ));
            let collects = read.unwrap_or_default().collects(&object(DEPLOYMENT));
            assert_eq!(collects == Collect::Never, matches, "{selector}");
        }
    }

    #[test]
    fn an_empty_selector_is_an_error_that_says_so() {
        for kind in ["garbage-collect", "apply-once", "read-only", "take-over", "shared-resource", "resource-update"] {
            let read = policies(&format!(
                r#"[{{"name":"p","type":"{kind}","properties":{{"rules":[{{"selector":{{}}}}]}}}}]"#
            ));
            let message = "policy p: rules[0].selector: an empty selector matches nothing; set at least one field";
            assert_eq!(read, Err(message.to_owned()), "{kind}");
            let inherited = object(&format!(r#"[{{"type":"{kind}","properties":{{"enable":true,"rules":[{{}}]}}}}]"#));
            assert!(Policies::from_list(inherited).is_ok_and(|policies| !policies.apply_once), "{kind}");
        }
    }

    #[test]
    fn policies_of_one_type_add_up() {
        let read = policies(
            r#"[{"type":"garbage-collect","properties":{"keepLegacyResource":true,"applicationRevisionLimit":0}},
                {"type":"garbage-collect","properties":{"order":"dependency","applicationRevisionLimit":3}}]"#,
        );
        let collect = read.unwrap_or_default().collect;
        assert!(collect.keep_legacy && collect.by_dependency);
        assert_eq!(collect.revision_limit, Some(0));
    }

    #[test]
    fn apply_once_keeps_what_lives() {
        let declared = object(DEPLOYMENT);
        let rule = |affect: &str, paths: &str| {
            policies(&format!(
                r#"[{{"type":"apply-once","properties":{{"enable":true,"rules":[{{"selector":{{"resourceTypes":["Deployment"]}},"strategy":{{"path":{paths}{affect}}}}}]}}}}]"#
            ))
            .unwrap_or_default()
        };
        let live = object(r#"{"kind":"Deployment","spec":{"replicas":5,"paused":true}}"#);
        let replicas = |policies: &Policies, stage| {
            let kept = policies.once(&declared, Some(&live), stage);
            kept.ok().flatten().and_then(|kept| kept.at(&["spec", "replicas"]).and_then(Value::as_int))
        };
        let always = rule("", r#"["spec.replicas"]"#);
        assert_eq!((replicas(&always, Stage::Update), replicas(&always, Stage::Keep)), (Some(5), Some(5)));
        let keep = rule(r#","affect":"onStateKeep""#, r#"["spec.replicas"]"#);
        assert_eq!((replicas(&keep, Stage::Update), replicas(&keep, Stage::Keep)), (Some(1), Some(5)));
        assert!(!always.apply_once);
        // What others deleted comes back only with a new version.
        assert_eq!(always.once(&declared, None, Stage::Keep), Ok(None));
        assert_eq!(always.once(&declared, None, Stage::Update), Ok(Some(Cow::Owned(object(DEPLOYMENT)))));
        assert!(rule("", r#"["spec.nothing"]"#).once(&declared, Some(&live), Stage::Keep).is_err());
        let all = rule("", r#"["*"]"#).once(&declared, Some(&live), Stage::Keep);
        assert_eq!(all, Ok(Some(Cow::Owned(live.clone()))));
        let whole = policies(r#"[{"type":"apply-once","properties":{"enable":true}}]"#).unwrap_or_default();
        assert!(whole.apply_once);
    }
}
