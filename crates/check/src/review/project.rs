//! The restrictions of Argo CD's AppProjects.

use crate::input::{is_namespaced, type_of};
use crate::inventory::servers::defined_in_scope;
use crate::inventory::{Deployer, Entry, Site, Tool};
use crate::repository::fields::{given, list, text};
use crate::repository::wildcard::{matches_with_braces, matches_with_separator};
use crate::unknown::known_prefix;
use object::Value;
use object::internal::spelling::nearest;
use std::collections::HashSet;

/// The AppProjects of one revision.
pub(super) struct Projects<'a> {
    projects: Vec<&'a Entry<'a>>,
    /// The groups and the kinds of the CRDs that are not namespaced.
    cluster_kinds: HashSet<(&'a str, &'a str)>,
    namespaces: HashSet<(&'a Site, &'a str)>,
}

impl<'a> Projects<'a> {
    pub fn new(entries: &'a [Entry<'a>]) -> Self {
        let objects = entries.iter().map(|entry| &entry.manifest.value);
        let namespaces = entries.iter().filter(|entry| entry.manifest.kind() == "Namespace");
        Projects {
            namespaces: namespaces.map(|entry| (&entry.deployer.site, entry.manifest.name())).collect(),
            projects: entries.iter().filter(|entry| entry.manifest.kind() == "AppProject").collect(),
            cluster_kinds: objects.filter_map(|crd| defined_in_scope(crd, "Cluster")).collect(),
        }
    }

    /// Returns why the project of an Application denies it, or seems to be misspelt.
    pub fn deny_application(&self, application: &Deployer) -> Option<String> {
        let spec = application.object.get("spec").filter(|_| application.tool == Tool::Argo)?;
        let Some(project) = self.of(application) else {
            let name = given(spec, &["project"]).and_then(known).filter(|name| *name != "default")?;
            let similar = nearest(name, self.visible(application).map(|project| project.manifest.name()))?;
            return Some(format!("AppProject {name} is not among the files; did you mean {similar}?"));
        };
        if !permits_home(project, application.object.namespace()) {
            return Some(denial(project, "Applications in its namespace"));
        }
        if !list(spec, &["sources"]).iter().chain(spec.get("source")).all(|source| permits_source(project, source)) {
            return Some(denial(project, "its repository"));
        }
        let namespace = text(spec, &["destination", "namespace"]);
        if !permits_destination(project, application, namespace) {
            return Some(denial(project, "its destination"));
        }
        let creates_namespace = application.has_sync_option("CreateNamespace=true")
            && known(namespace).is_some_and(|name| !name.is_empty())
            && !self.namespaces.contains(&(&application.site, namespace));
        (creates_namespace && !permits_kind(project, ["", "Namespace", namespace], true))
            .then(|| denial(project, &format!("CreateNamespace=true, so the Namespace {namespace} must exist")))
    }

    /// Returns why the project of an Application denies one of its objects.
    pub fn deny_object(&self, entry: &Entry) -> Option<String> {
        let project = self.of(entry.deployer)?;
        let object = &entry.manifest.value;
        let (group, _, kind) = type_of(object);
        let is_cluster_scoped = is_namespaced(object) == Some(false) || self.cluster_kinds.contains(&(group, kind));
        if !permits_kind(project, [group, kind, object.name()], is_cluster_scoped) {
            return Some(denial(project, "its kind"));
        }
        // The destination's own namespace is reported once, for the Application.
        let destination = text(&entry.deployer.object, &["spec", "destination", "namespace"]);
        let is_elsewhere = !["", destination].contains(&object.namespace());
        (!is_cluster_scoped && is_elsewhere && !permits_destination(project, entry.deployer, object.namespace()))
            .then(|| denial(project, "its namespace"))
    }

    /// Returns the project of an Application.
    fn of(&self, application: &Deployer) -> Option<&'a Value> {
        let name = given(&application.object, &["spec", "project"]).filter(|_| application.tool == Tool::Argo)?;
        let named = self.visible(application).filter(|project| project.manifest.name() == name);
        named.max_by_key(|project| project.deployer.site.is_cluster).map(|project| &project.manifest.value)
    }

    /// Returns the projects in an Application's cluster. One that no deployer applies may have been applied by hand.
    fn visible(&self, application: &Deployer) -> impl Iterator<Item = &'a Entry<'a>> {
        let projects = self.projects.iter().copied();
        projects.filter(|project| project.deployer.site == *application.home() || !project.deployer.site.is_cluster)
    }
}

fn denial(project: &Value, subject: &str) -> String {
    format!("AppProject {} does not permit {subject}", project.name())
}

fn permits_kind(project: &Value, [group, kind, name]: [&str; 3], is_cluster_scoped: bool) -> bool {
    let is_listed = |key| {
        list(project, &["spec", key]).iter().any(|rule| {
            matches_with_braces(text(rule, &["group"]), group)
                && matches_with_braces(text(rule, &["kind"]), kind)
                && given(rule, &["name"]).is_none_or(|pattern| matches_with_braces(pattern, name))
        })
    };
    if is_cluster_scoped {
        return is_listed("clusterResourceWhitelist") && !is_listed("clusterResourceBlacklist");
    }
    let has_whitelist = project.at(&["spec", "namespaceResourceWhitelist"]).is_some_and(|rules| !rules.is_null());
    (!has_whitelist || is_listed("namespaceResourceWhitelist")) && !is_listed("namespaceResourceBlacklist")
}

/// Returns whether an Application may be in a namespace.
fn permits_home(project: &Value, namespace: &str) -> bool {
    let patterns = list(project, &["spec", "sourceNamespaces"]).iter().filter_map(Value::as_str);
    let patterns = Vec::from_iter(patterns.chain([project.namespace()]));
    [namespace, project.namespace()].contains(&"") || lists_namespace(&patterns, namespace)
}

/// Returns whether any of Argo CD's patterns may match a namespace. A regular expression, between slashes, is assumed to.
pub(super) fn lists_namespace(patterns: &[&str], namespace: &str) -> bool {
    patterns.iter().any(|pattern| pattern.starts_with('/') || accepts(pattern, Some(namespace), None))
}

fn permits_source(project: &Value, source: &Value) -> bool {
    let url = given(source, &["repoURL"]).and_then(known).map(normalize);
    let mut is_permitted = false;
    for pattern in list(project, &["spec", "sourceRepos"]).iter().filter_map(Value::as_str).map(normalize) {
        if accepts(&pattern, url.as_deref(), Some('/')) {
            is_permitted = true;
        } else if pattern.starts_with('!') {
            return false;
        }
    }
    is_permitted
}

/// Returns the spelling in which Argo CD compares a repository's URL, or a pattern for one.
fn normalize(url: &str) -> String {
    let url = url.trim().to_lowercase();
    let url = url.strip_suffix(".git").unwrap_or(&url);
    let is_scp = url.split_once('@').is_some_and(|(user, _)| !user.contains(['/', ':']));
    if is_scp { url.replacen(':', "/", 1) } else { url.replacen("ssh://", "", 1) }
}

fn permits_destination(project: &Value, application: &Deployer, namespace: &str) -> bool {
    // Only Argo CD knows the name of a server, and the server of any other name.
    let field = |key| given(&application.object, &["spec", "destination", key]).and_then(known);
    let name = field("name");
    let server = field("server").or((name == Some("in-cluster")).then_some("https://kubernetes.default.svc"));
    let mut is_permitted = false;
    for rule in list(project, &["spec", "destinations"]) {
        let has_name = given(rule, &["name"]).is_some_and(|pattern| accepts(pattern, name, None));
        let has_server = given(rule, &["server"]).is_some_and(|pattern| accepts(pattern, server, None));
        let has_namespace = accepts(text(rule, &["namespace"]), known(namespace), None);
        let is_negated = |key| text(rule, &[key]).starts_with('!');
        let is_same_server = has_server && (server.is_some() || text(rule, &["server"]) == "*");
        if has_namespace && (has_name || has_server) {
            is_permitted = true;
        } else if is_negated("name") && !has_name
            || is_negated("server") && has_namespace
            || is_negated("namespace") && is_same_server
        {
            return false;
        }
    }
    is_permitted
}

/// Returns whether a value may match a pattern, which a leading `!` negates. An unknown value matches any.
fn accepts(pattern: &str, value: Option<&str>, separator: Option<char>) -> bool {
    let Some((pattern, value)) = known(pattern).zip(value.and_then(known)) else { return true };
    match pattern.strip_prefix('!') {
        Some(denied) => !matches_with_separator(denied, value, separator),
        None => pattern == "*" || matches_with_separator(pattern, value, separator),
    }
}

fn known(value: &str) -> Option<&str> {
    known_prefix(value).is_none().then_some(value)
}
