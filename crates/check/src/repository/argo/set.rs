//! Generates the Applications of an ApplicationSet.

use super::Application;
use super::generators::{CLUSTER_SELECTOR, Generators, Unavailable, is_cluster_metadata, is_mapping, kinds};
use crate::coverage::Gap;
use crate::credentials;
use crate::finding::Severity;
use crate::input::Manifest;
use crate::inventory::{Opaque, UNKNOWN_CLUSTER};
use crate::proof::Doubt;
use crate::repository::fields::{entries, given, is_true, list, nodes, spec_of, text};
use crate::repository::helm::{Owner, computes_with};
use crate::repository::{Build, Context};
use crate::unknown::{Unknowns, contains_placeholder, has_placeholder, replace_placeholders};
use object::selector::Labels;
use object::{Map, Value, json, map, yaml};
use std::cell::Cell;
use std::collections::{BTreeSet, HashMap};
use template::{Data, Functions, MissingKey, Settings, Template};

const FINALIZERS: [&str; 2] = ["metadata", "finalizers"];
/// The parameter with the labels and the annotations of a cluster.
const METADATA: &str = "metadata";

/// The fields of an Application whose readers take a remaining `{{action}}` for an unknown value. The others decide
/// which files are read, or how their objects are sent.
const OPEN_FIELDS: [&[&str]; 10] = [
    &["metadata"],
    &["spec", "destination"],
    &["spec", "info"],
    &["spec", "project"],
    &["spec", "source", "helm"],
    &["spec", "source", "kustomize"],
    &["spec", "source", "path"],
    &["spec", "sources", "helm"],
    &["spec", "sources", "kustomize"],
    &["spec", "sources", "path"],
];

/// The template language of an ApplicationSet.
#[derive(Clone, Copy)]
pub(super) enum Syntax {
    /// `{{name}}`, with flat parameters.
    Plain,
    Go(MissingKey),
}

/// Returns the placeholders for the parameters of a cluster.
pub(super) fn cluster_parameters(unknowns: &mut Unknowns) -> Value {
    let mut parameters = map! { "name" => unknowns.placeholder(UNKNOWN_CLUSTER) };
    for key in ["nameNormalized", "server", "project"] {
        parameters.insert(key, unknowns.placeholder(&format!("{key}({UNKNOWN_CLUSTER})")));
    }
    parameters.into()
}

/// Makes reports show the name of an unknown cluster, and its other parameters, in place of their placeholders.
pub(in crate::repository) fn name_cluster_placeholders(unknowns: &mut Unknowns) {
    cluster_parameters(unknowns);
}

/// Returns the Applications. A generator that needs more than the repository yields the template as it is written.
/// `revisions` receives the repositories and the revisions for which the checkout stands in `git` generators.
pub(in crate::repository) fn generate(
    context: &Context<'_>,
    manifest: &Manifest,
    revisions: &mut BTreeSet<(String, String)>,
    build: &mut Build,
) -> Vec<Application> {
    let (owner, spec) = (Owner::new(manifest, "spec"), spec_of(&manifest.value));
    let mut options = list(spec, &["goTemplateOptions"]).iter().filter_map(Value::as_str);
    let missing_key = match options.rfind(|option| option.starts_with("missingkey=")) {
        Some("missingkey=error") => MissingKey::Error,
        Some("missingkey=zero") => MissingKey::Zero,
        _ => MissingKey::Invalid,
    };
    let syntax = match is_true(spec, &["goTemplate"]) {
        true => Syntax::Go(missing_key),
        false => Syntax::Plain,
    };
    let patch = given(spec, &["templatePatch"]);
    let (mut applications, mut obstacle) = (Vec::new(), None);
    let listed = Some(list(spec, &["generators"])).filter(|all| !all.is_empty()).unwrap_or(&[Value::Null]);
    for (position, generator, kind) in listed.iter().enumerate().flat_map(|(position, entry)| {
        let unknown = kinds(entry).next().is_none().then_some(None);
        kinds(entry).map(Some).chain(unknown).map(move |kind| (position, entry, kind))
    }) {
        let mut template = spec.get("template").cloned().unwrap_or_default();
        if let Some(own) = kind.and_then(|(_, options)| options.get("template")) {
            override_template(&mut template, own);
        }
        let mut generators = Generators {
            syntax,
            names: &context.names,
            work_trees: &context.work_trees,
            file: manifest.file(),
            assumes_cluster: false,
            is_approximate: false,
            is_assumed: false,
            is_filtered: false,
            applies_nested_selectors: is_true(spec, &["applyNestedSelectors"]),
            revisions: BTreeSet::new(),
            inputs: &mut build.covered,
        };
        let parameters = match kind {
            Some(kind) => generators.evaluate(generator, kind, 0),
            None => Err(Unavailable::Unsupported("an entry without a known generator")),
        };
        let Generators { assumes_cluster: is_open, is_approximate, is_assumed, is_filtered, revisions: read, .. } =
            generators;
        revisions.extend(read.iter().map(|revision| (format!("{position} {revision}"), String::new())));
        let doubt = (is_approximate || is_assumed || is_filtered).then_some(Doubt::UnknownParameters);
        let instantiate = |parameters: &Value| {
            let reviews = context.sources.reviews;
            let instance = Instance { syntax, parameters, is_open, reviews, is_undecided: Cell::new(false) };
            let value = instance.application(spec, &template)?;
            if reviews && is_undecided(generator, parameters) {
                return Err(Unavailable::Undecided);
            }
            let selector = parameters.get(CLUSTER_SELECTOR).and_then(|selector| Labels::from_object(selector).ok());
            Ok(Application {
                value,
                is_open,
                is_exact: !is_open && doubt.is_none(),
                doubt,
                is_approximate,
                unknown_patch: patch.filter(|_| is_approximate).map(str::to_owned),
                cluster_selectors: vec![selector.unwrap_or_default()],
            })
        };
        match parameters.and_then(|all| all.iter().map(instantiate).collect::<Result<Vec<_>, Unavailable>>()) {
            Ok(generated) => {
                if is_approximate || is_filtered {
                    build.opaque(Opaque::Generator, Vec::new());
                }
                applications.extend(generated);
            }
            Err(cause) => {
                build.opaque(Opaque::Generator, Vec::new());
                let is_certain = !is_open || matches!(cause, Unavailable::Broken(_));
                if is_certain && doubt.is_none() && is_mistake(&cause) {
                    owner.fail(
                        "template",
                        &format!("failed to generate Applications: {}", describe(&cause, spec)),
                        build,
                    );
                    continue;
                }
                obstacle = Some(cause);
                let doubt = Some(Doubt::UnknownParameters);
                // The base of a `merge` is visited last.
                let clusters = nodes(generator, |_, _| false).filter(|(key, _)| *key == "clusters").last();
                let selector = clusters.and_then(|(_, options)| Labels::from_object(options.get("selector")?).ok());
                add_finalizer(spec, &mut template);
                applications.push(Application {
                    value: template,
                    is_open: true,
                    is_exact: false,
                    doubt,
                    is_approximate: false,
                    unknown_patch: patch.map(str::to_owned),
                    cluster_selectors: vec![selector.unwrap_or_default()],
                });
            }
        }
        if is_open {
            obstacle = Some(Unavailable::External("clusters".to_owned()));
        }
    }
    if let Some(cause) = obstacle {
        build.gap(
            Gap::Generator,
            owner.finding(
                Severity::Note,
                "generators",
                format!("not checked with its parameters: {}", describe(&cause, spec)),
            ),
        );
    }
    check_names(&owner, &applications, build);
    share_selectors(&mut applications);
    for Application { value, .. } in &mut applications {
        value.set_at(&["apiVersion"], "argoproj.io/v1alpha1".into());
        value.set_at(&["kind"], "Application".into());
        value.set_at(&["metadata", "namespace"], manifest.value.namespace().into());
    }
    applications
}

/// Returns the message for a cause, without the text that it quotes from a credential, or from a Helm value that is no
/// valid template. Any of those may be a password.
fn describe(cause: &Unavailable, spec: &Value) -> String {
    let message = cause.to_string();
    // The usual mistake is a parameter without its dot, and that name is no secret.
    let mut parameters = nodes(spec.get("generators").unwrap_or(&Value::Null), |_, _| false).map(|(key, _)| key);
    let lacks_dot = parameters.any(|name| message.ends_with(&format!("function \"{name}\" not defined")));
    if lacks_dot || !matches!(cause, Unavailable::Template(_) | Unavailable::Broken(_)) {
        return message;
    }
    let is_malformed = |text: &&str| parse(text).is_err();
    let helm =
        nodes(spec, |_, _| false).filter(|(key, _)| *key == "helm").flat_map(|(_, helm)| nodes(helm, |_, _| false));
    let mut values = Vec::from_iter(helm.filter_map(|(_, value)| value.as_str()).filter(is_malformed));
    let named = credentials::in_object(spec);
    values.extend(named.iter().map(|(_, value)| value.as_str()));
    let lines = nodes(spec, |_, _| false).filter_map(|(_, value)| value.as_str()).flat_map(str::lines);
    values.extend(lines.filter(|line| credentials::is_named_in(line)));
    crate::secrets::mask_input(&message, &values.join("\n"), "")
}

/// Returns whether a template within a value computes something from an unknown parameter, such as a cluster's name.
fn is_undecided(value: &Value, parameters: &Value) -> bool {
    let is_unknown = |path: &[&str]| match parameters.at(path) {
        Some(parameter) => contains_placeholder(parameter),
        None => path.first().is_some_and(|name| is_cluster_metadata(parameters, name)),
    };
    nodes(value, |_, _| false).filter_map(|(_, node)| node.as_str()).any(|text| computes_with(text, is_unknown))
}

/// Gives each Application the selectors of all that have its name and its spec, because they count as one deployer.
fn share_selectors(applications: &mut [Application]) {
    let key = |it: &Application| (it.value.name().to_owned(), json::to_vec(spec_of(&it.value)));
    let mut by_content: HashMap<_, Vec<Labels>> = HashMap::new();
    for application in &mut *applications {
        let shared = by_content.entry(key(application)).or_default();
        application.cluster_selectors.retain(|selector| !shared.contains(selector));
        shared.append(&mut application.cluster_selectors);
    }
    for application in applications {
        application.cluster_selectors = by_content.get(&key(application)).cloned().unwrap_or_default();
    }
}

/// Returns whether Argo CD would fail too. It has a few functions that are not available here.
fn is_mistake(cause: &Unavailable) -> bool {
    let lacks = |name: &&str| cause.to_string().ends_with(&format!("function {name:?} not defined"));
    matches!(cause, Unavailable::Template(_) | Unavailable::Broken(_) | Unavailable::Rejected(_))
        && !["normalize", "slugify", "fromYamlArray", "tpl"].iter().any(lacks)
}

fn check_names(owner: &Owner, applications: &[Application], build: &mut Build) {
    let mut seen = std::collections::HashSet::new();
    for application in applications.iter().filter(|it| it.doubt.is_none() || !it.is_open && !it.is_approximate) {
        let name = application.value.name();
        let is_valid = match application.is_open {
            true => may_become_valid(name),
            false => object::names::dns1123_subdomain(name).is_empty(),
        };
        let fault = match is_valid {
            false => "is not a lowercase RFC 1123 subdomain",
            true if application.is_open || seen.insert(name) => continue,
            true => "is generated more than once",
        };
        let message = format!("the Application name {name:?} {fault}");
        let (severity, message) = match application.doubt {
            Some(doubt) => (Severity::Warning, format!("{message}; {}", doubt.reason())),
            None => (Severity::Error, message),
        };
        build.findings.push(owner.finding(severity, "template.metadata.name", message));
    }
}

/// Returns whether the name of an Application for an unknown cluster can be valid. An action that reads its labels or
/// annotations is left as it is written.
fn may_become_valid(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.".contains(c);
    name.contains("{{") && name.contains(METADATA) || replace_placeholders(name, "").chars().all(is_allowed)
}

/// Spells out Argo CD's `normalize` in a pipeline with the functions of Sprig.
fn expand_normalize(text: &str) -> String {
    let invalid = (' '..='~').filter(|c| !c.is_ascii_alphanumeric() && !"-.".contains(*c));
    let steps: String = invalid.map(|c| format!("| replace {:?} \"-\" ", c.to_string())).collect();
    let cluster = cluster_parameters(&mut Unknowns::default());
    let [name, normalized] = ["name", "nameNormalized"].map(|key| cluster.str_at(&[key]).unwrap_or_default());
    let pipeline = format!("| replace {name:?} {normalized:?} | lower {steps}| trunc 253 | trimAll \"-.\"");
    text.replace("|normalize", "| normalize").replace("| normalize", &pipeline)
}

/// Renders the templates of a set with the parameters of one Application.
struct Instance<'a> {
    syntax: Syntax,
    parameters: &'a Value,
    /// Whether some parameters are those of an unknown cluster.
    is_open: bool,
    reviews: bool,
    /// Whether an unknown value has reached a field that cannot be left open. The other strings are still rendered,
    /// because they can fail for every cluster.
    is_undecided: Cell<bool>,
}

impl Instance<'_> {
    fn application(&self, spec: &Value, template: &Value) -> Result<Value, Unavailable> {
        let mut application = template.clone();
        // Without parameters, Argo CD uses the template as it is.
        if entries(self.parameters, &[]).next().is_some() {
            application = map_strings(template, &[], &|path, text| self.render(path, text))?;
            add_finalizer(spec, &mut application);
        }
        let patch = given(spec, &["templatePatch"]).map(|patch| self.render(&[], patch)).transpose()?;
        if self.is_undecided.get() {
            return Err(Unavailable::Undecided);
        }
        if let Some(patch) = patch {
            application = apply_patch(application, &patch)?;
        }
        // A cluster is the same destination by its address as by its name.
        let cluster = cluster_parameters(&mut Unknowns::default());
        let server = ["spec", "destination", "server"];
        if application.at(&server) == cluster.get("server") {
            application.set_at(&server, text(&cluster, &["name"]).into());
        }
        Ok(application)
    }

    /// Renders the string at a path. If its result depends on the cluster, the actions that need the cluster remain.
    fn render(&self, path: &[&str], text: &str) -> Result<String, Unavailable> {
        let computes = |text: &str| is_undecided(&text.into(), self.parameters);
        let is_of_metadata = path.first() == Some(&"metadata");
        let reads_metadata = self.is_open && text.contains(METADATA);
        let needs_cluster = || reads_metadata || computes(text);
        match self.syntax.render(text, self.parameters) {
            // A placeholder would select one branch, and a review would miss the objects of the others.
            Ok(_) if self.reviews && !is_of_metadata && computes(text) => {}
            Ok(rendered) => return Ok(rendered),
            Err(error) if parse(text).is_err() || !needs_cluster() => return Err(Unavailable::Broken(error)),
            Err(_) => {}
        }
        let is_open_field = self.is_open && OPEN_FIELDS.iter().any(|field| path.starts_with(field));
        if !is_open_field || is_of_metadata && !reads_metadata {
            self.is_undecided.set(true);
        }
        let render_action = |action: &str| {
            let written = format!("{{{{{action}}}}}");
            let rendered = self.syntax.render(&written, self.parameters).ok().filter(|_| !computes(&written));
            Some(rendered.unwrap_or(written))
        };
        Ok(template::fast::render(text, &render_action))
    }
}

/// Replaces each key and string, and drops each null field, as Argo CD does. `render` also receives the keys that lead to it.
fn map_strings<E>(
    value: &Value,
    path: &[&str],
    render: &impl Fn(&[&str], &str) -> Result<String, E>,
) -> Result<Value, E> {
    let field = |(key, value)| Ok((render(path, key)?, map_strings(value, &[path, &[key]].concat(), render)?));
    Ok(match value {
        Value::String(text) => render(path, text)?.into(),
        Value::Array(items) => {
            Value::Array(items.iter().map(|it| map_strings(it, path, render)).collect::<Result<_, _>>()?)
        }
        Value::Object(fields) => {
            let kept = fields.iter().filter(|(_, value)| !value.is_null());
            Value::Object(kept.map(field).collect::<Result<_, E>>()?)
        }
        other => other.clone(),
    })
}

fn parse(text: &str) -> Result<Template, template::Error> {
    Template::parse("", &expand_normalize(text), Functions::Sprig)
}

/// Adds the finalizer that deletes an Application's objects with it, unless the template has finalizers of its own.
fn add_finalizer(spec: &Value, application: &mut Value) {
    if !is_true(spec, &["syncPolicy", "preserveResourcesOnDeletion"]) && list(application, &FINALIZERS).is_empty() {
        application.set_at(&FINALIZERS, vec!["resources-finalizer.argocd.argoproj.io"].into());
    }
}

/// Applies a rendered `templatePatch` as a strategic merge patch. A null deletes its field, and only finalizers are merged
/// as a list.
fn apply_patch(application: Value, written: &str) -> Result<Value, Unavailable> {
    let is_json = written.trim_start().starts_with('{');
    let parsed = if is_json { json::parse(written.as_bytes()).ok() } else { yaml::parse(written.as_bytes()).ok() };
    let mut patch = match parsed.filter(is_mapping) {
        Some(Value::Null) => return Ok(application),
        Some(patch) => patch,
        None if has_placeholder(written) => return Err(Unavailable::Undecided),
        None => {
            let format = if is_json { "JSON, although it starts with a brace" } else { "YAML with a mapping" };
            return Err(Unavailable::Rejected(format!("the rendered templatePatch is not valid {format}")));
        }
    };
    let directives = ["$patch", "$retainKeys", "$deleteFromPrimitiveList/", "$setElementOrder/"];
    if nodes(&patch, |_, _| false).any(|(key, _)| directives.iter().any(|directive| key.starts_with(directive))) {
        return Err(Unavailable::Unsupported("a directive in templatePatch"));
    }
    // Argo CD has no schema to merge these with, and its current versions fail.
    let values = ["spec", "source", "helm", "valuesObject"];
    let is_nested = |value: &Value| matches!(value, Value::Object(_) | Value::Array(_));
    let is_in_template = |key| application.at(&values).and_then(|own| own.get(key)).is_some_and(is_nested);
    if entries(&patch, &values).any(|(key, value)| is_nested(value) && is_in_template(key)) {
        return Err(Unavailable::Unsupported("a templatePatch for a map or a list in valuesObject"));
    }
    if let Some(added) = patch.at(&FINALIZERS).and_then(Value::as_array) {
        let retained = list(&application, &FINALIZERS).iter().filter(|finalizer| !added.contains(finalizer));
        let merged = added.iter().chain(retained).cloned().collect();
        patch.set_at(&FINALIZERS, Value::Array(merged));
    }
    let project = application.at(&["spec", "project"]).cloned();
    let mut patched = patch::merge::apply(application, patch);
    // Argo CD does not let a patch change the project.
    if let Some(project) = project {
        patched.set_at(&["spec", "project"], project);
    }
    Ok(patched)
}

/// Applies the `template` of a generator to that of its set. Go's zero values, such as `false`, override nothing.
fn override_template(template: &mut Value, own: &Value) {
    for (key, value) in entries(own, &[]) {
        let is_zero =
            matches!(value, Value::Bool(false) | Value::Int(0)) || value.as_array().is_some_and(<[_]>::is_empty);
        let is_ignored = value.is_null() || value.as_str() == Some("") || is_zero && template.get(key).is_some();
        // Argo CD holds `valuesObject` as one piece of JSON.
        if value.as_object().is_some() && key != "valuesObject" {
            let mut section = template.get(key).cloned().unwrap_or_else(|| Map::new().into());
            override_template(&mut section, value);
            template.set_at(&[key], section);
        } else if !is_ignored {
            template.set_at(&[key], value.clone());
        }
    }
}

impl Syntax {
    /// Renders each key and string.
    pub fn render_tree(self, value: &Value, parameters: &Value) -> Result<Value, template::Error> {
        map_strings(value, &[], &|_, text| self.render(text, parameters))
    }

    fn render(self, text: &str, parameters: &Value) -> Result<String, template::Error> {
        let lookup =
            |name: &str| Some(parameters.str_at(&[name]).map_or_else(|| format!("{{{{{name}}}}}"), str::to_owned));
        match self {
            Syntax::Go(missing_key) if text.contains("{{") => {
                // A template must not proceed without the cluster's labels and annotations.
                let lacks_metadata = text.contains(METADATA) && is_cluster_metadata(parameters, METADATA);
                let missing_key = if lacks_metadata { MissingKey::Error } else { missing_key };
                parse(text)?.render(&Data::from(parameters), &Settings { missing_key, ..Settings::default() })
            }
            _ => Ok(template::fast::render(text, &lookup)),
        }
    }
}
