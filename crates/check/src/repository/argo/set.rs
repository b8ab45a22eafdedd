//! Generates the Applications of an ApplicationSet.

use super::Application;
use super::generators::{CLUSTER_SELECTOR, Generators, Unavailable};
use crate::coverage::Gap;
use crate::finding::Severity;
use crate::input::Manifest;
use crate::inventory::{Opaque, UNKNOWN_CLUSTER};
use crate::proof::Doubt;
use crate::repository::fields::{given, is_true, list, merge, nodes, scalar, spec_of};
use crate::repository::helm::{Owner, computes_with};
use crate::repository::{Build, Context};
use crate::unknown::{Unknowns, contains_placeholder};
use object::selector::Labels;
use object::{Map, Value, json, yaml};
use std::collections::{BTreeSet, HashMap};
use template::{Data, Functions, MissingKey, Settings, Template};

/// The template language of an ApplicationSet.
#[derive(Clone, Copy)]
pub(super) enum Syntax {
    /// `{{name}}`, with flat parameters.
    Plain,
    Go(MissingKey),
}

/// Returns the placeholder for the name of a cluster.
pub(in crate::repository) fn cluster_name(unknowns: &mut Unknowns) -> String {
    unknowns.placeholder(UNKNOWN_CLUSTER)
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
    let is_strict = list(spec, &["goTemplateOptions"]).contains(&"missingkey=error".into());
    let syntax = match is_true(spec, &["goTemplate"]) {
        true => Syntax::Go(if is_strict { MissingKey::Error } else { MissingKey::Invalid }),
        false => Syntax::Plain,
    };
    let patch = given(spec, &["templatePatch"]);
    let (mut applications, mut obstacle) = (Vec::new(), None);
    let listed = Some(list(spec, &["generators"])).filter(|all| !all.is_empty()).unwrap_or(&[Value::Null]);
    for (position, generator) in listed.iter().enumerate() {
        let mut template = spec.get("template").cloned().unwrap_or_default();
        let overrides = generator.as_object().into_iter().flat_map(Map::values).filter_map(|it| it.get("template"));
        overrides.for_each(|own| merge(&mut template, &without_blanks(own)));
        let mut generators = Generators {
            syntax,
            names: &context.names,
            work_trees: &context.work_trees,
            file: manifest.file(),
            assumes_cluster: false,
            is_approximate: false,
            assumes_globbing: false,
            revisions: BTreeSet::new(),
            inputs: &mut build.covered,
        };
        let parameters = generators.evaluate(generator);
        let Generators { syntax, assumes_cluster: is_open, is_approximate, assumes_globbing, revisions: read, .. } =
            generators;
        revisions.extend(read.iter().map(|revision| (format!("{position} {revision}"), String::new())));
        let common_doubt = (is_approximate || assumes_globbing).then_some(Doubt::UnknownParameters);
        let decisive = [template.get("spec"), spec.get("templatePatch"), Some(generator)];
        let instantiate = |parameters: &Value| {
            // A placeholder would select one branch, and a review would miss the objects of the others.
            if context.sources.reviews && decisive.iter().flatten().any(|part| is_undecided(part, parameters)) {
                return Err(Unavailable::Undecided);
            }
            let selector = parameters.get(CLUSTER_SELECTOR).and_then(|selector| Labels::from_object(selector).ok());
            let cluster_selector = selector.unwrap_or_default();
            let doubt = (!cluster_selector.is_empty()).then_some(Doubt::ClusterSelector).max(common_doubt);
            Ok(Application {
                value: instantiate(spec, &template, parameters, syntax)?,
                is_open,
                is_exact: !is_open && doubt.is_none(),
                doubt,
                is_approximate,
                unknown_patch: patch.filter(|_| is_approximate).map(str::to_owned),
                cluster_selectors: vec![cluster_selector],
            })
        };
        match parameters.and_then(|all| all.iter().map(instantiate).collect::<Result<Vec<_>, Unavailable>>()) {
            Ok(generated) => {
                // A filter can test the labels of the clusters, which are unknown.
                if is_approximate || is_open && generator.get("selector").is_some() {
                    build.opaque(Opaque::Generator, Vec::new());
                }
                applications.extend(generated);
            }
            Err(cause) => {
                build.opaque(Opaque::Generator, Vec::new());
                if !is_open && !assumes_globbing && is_mistake(&cause) {
                    owner.fail("template", &format!("failed to generate Applications: {cause}"), build);
                    continue;
                }
                obstacle = Some(cause);
                let doubt = Some(Doubt::UnknownParameters);
                // The base of a `merge` is visited last.
                let clusters = nodes(generator, |_, _| false).filter(|(key, _)| *key == "clusters").last();
                let selector = clusters.and_then(|(_, options)| Labels::from_object(options.get("selector")?).ok());
                applications.push(Application {
                    value: template.clone(),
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
            owner.finding(Severity::Note, "generators", format!("not checked with its parameters: {cause}")),
        );
    }
    check_names(&owner, &applications, build);
    share_selectors(&mut applications);
    for Application { value, .. } in &mut applications {
        value.set_at(&["kind"], "Application".into());
        value.set_at(&["metadata", "namespace"], manifest.value.namespace().into());
        // The controller adds the finalizer that deletes an Application's objects with it.
        if !is_true(spec, &["syncPolicy", "preserveResourcesOnDeletion"]) {
            value.set_at(&["metadata", "finalizers"], vec!["resources-finalizer.argocd.argoproj.io"].into());
        }
    }
    applications
}

/// Returns whether a template within a value computes something from an unknown parameter, such as a cluster's name.
fn is_undecided(value: &Value, parameters: &Value) -> bool {
    let is_unknown = |path: &[&str]| match parameters.at(path) {
        Some(parameter) => contains_placeholder(parameter),
        None => path.first() == Some(&"metadata") && parameters.get(CLUSTER_SELECTOR).is_some(),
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
    matches!(cause, Unavailable::Template(_) | Unavailable::Unreadable(_))
        && !["normalize", "slugify", "fromYamlArray", "tpl"].iter().any(lacks)
}

fn check_names(owner: &Owner, applications: &[Application], build: &mut Build) {
    let mut seen = std::collections::HashSet::new();
    for name in applications.iter().filter(|it| !it.is_open && it.doubt.is_none()).map(|it| it.value.name()) {
        let fault = match object::names::dns1123_subdomain(name).is_empty() {
            false => "is not a lowercase RFC 1123 subdomain",
            true if seen.insert(name) => continue,
            true => "is generated more than once",
        };
        owner.fail("template.metadata.name", &format!("the Application name {name:?} {fault}"), build);
    }
}

/// Spells out Argo CD's `normalize` in a pipeline with the functions of Sprig.
fn expand_normalize(text: &str) -> String {
    let invalid = (' '..='~').filter(|c| !c.is_ascii_alphanumeric() && !"-.".contains(*c));
    let steps: String = invalid.map(|c| format!("| replace {:?} \"-\" ", c.to_string())).collect();
    let pipeline = format!("| lower {steps}| trunc 253 | trimAll \"-.\"");
    text.replace("|normalize", "| normalize").replace("| normalize", &pipeline)
}

fn instantiate(spec: &Value, template: &Value, parameters: &Value, syntax: Syntax) -> Result<Value, Unavailable> {
    let mut application = syntax.render_tree(template, parameters)?;
    if let Some(patch) = given(spec, &["templatePatch"]) {
        let patch = yaml::parse(syntax.render(patch, parameters)?.as_bytes())
            .map_err(|_| Unavailable::Malformed("templatePatch".to_owned()))?;
        merge(&mut application, &without_blanks(&patch));
    }
    Ok(application)
}

/// Returns the fields of a partial Application that are neither null nor empty strings.
fn without_blanks(value: &Value) -> Value {
    let fields =
        value.as_object().into_iter().flat_map(Map::iter).filter(|(_, it)| !it.is_null() && it.as_str() != Some(""));
    Value::Object(
        fields.map(|(key, it)| (key, if it.as_object().is_some() { without_blanks(it) } else { it.clone() })).collect(),
    )
}

impl Syntax {
    /// Renders each key and string.
    pub fn render_tree(self, value: &Value, parameters: &Value) -> Result<Value, template::Error> {
        let field = |(key, value)| Ok((self.render(key, parameters)?, self.render_tree(value, parameters)?));
        Ok(match value {
            Value::String(text) => self.render(text, parameters)?.into(),
            Value::Array(items) => {
                Value::Array(items.iter().map(|it| self.render_tree(it, parameters)).collect::<Result<_, _>>()?)
            }
            Value::Object(fields) => Value::Object(fields.iter().map(field).collect::<Result<_, template::Error>>()?),
            other => other.clone(),
        })
    }

    fn render(self, text: &str, parameters: &Value) -> Result<String, template::Error> {
        let lookup =
            |name: &str| Some(parameters.get(name).map_or_else(|| format!("{{{{{name}}}}}"), |it| scalar(it, &[])));
        match self {
            Syntax::Go(missing_key) if text.contains("{{") => {
                Template::parse("", &expand_normalize(text), Functions::Sprig)?
                    .render(&Data::from(parameters), &Settings { missing_key, ..Settings::default() })
            }
            _ => Ok(template::fast::render(text, &lookup)),
        }
    }
}
