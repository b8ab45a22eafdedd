//! The restrictions of Argo CD's AppProjects.

use crate::input::{is_namespaced, type_of};
use crate::inventory::servers::defined_type;
use crate::inventory::{Deployer, Entry, Tool};
use crate::repository::fields::{given, list, text};
use crate::repository::wildcard::matches_with_braces;
use crate::unknown::has_placeholder;
use object::Value;
use std::collections::HashSet;

/// The AppProjects of one revision.
pub(super) struct Projects<'a> {
    projects: Vec<&'a Entry<'a>>,
    /// The groups and the kinds of the CRDs that are not namespaced.
    cluster_kinds: HashSet<(&'a str, &'a str)>,
}

impl<'a> Projects<'a> {
    pub fn new(entries: &'a [Entry<'a>]) -> Self {
        let objects = entries.iter().map(|entry| &entry.manifest.value);
        Projects {
            projects: entries.iter().filter(|entry| entry.manifest.kind() == "AppProject").collect(),
            cluster_kinds: objects
                .filter(|crd| text(crd, &["spec", "scope"]) == "Cluster")
                .filter_map(defined_type)
                .collect(),
        }
    }

    /// Returns why the project of an Application denies it. A project that is not among the files denies nothing.
    pub fn deny_application(&self, application: &Deployer) -> Option<String> {
        let project = self.of(application)?;
        let spec = application.object.get("spec")?;
        let permitted = list(project, &["spec", "sourceRepos"]);
        let normalize = |url: &str| url.trim_end_matches('/').trim_end_matches(".git").to_lowercase();
        let is_permitted = |source: &Value| {
            let patterns = Vec::from_iter(permitted.iter().filter_map(Value::as_str).map(normalize));
            permits(&patterns, &normalize(text(source, &["repoURL"])))
        };
        if !list(spec, &["sources"]).iter().chain(spec.get("source")).all(is_permitted) {
            return Some(denial(project, "its repository"));
        }
        let namespace = text(spec, &["destination", "namespace"]);
        (!permits_destination(project, application, namespace)).then(|| denial(project, "its destination"))
    }

    /// Returns why the project of an Application denies one of its objects.
    pub fn deny_object(&self, entry: &Entry) -> Option<String> {
        let project = self.of(entry.deployer)?;
        let object = &entry.manifest.value;
        let (group, _, kind) = type_of(object);
        let is_listed = |key| {
            list(project, &["spec", key]).iter().any(|rule| {
                matches_with_braces(text(rule, &["group"]), group)
                    && matches_with_braces(text(rule, &["kind"]), kind)
                    && given(rule, &["name"]).is_none_or(|name| matches_with_braces(name, object.name()))
            })
        };
        let in_cluster = is_listed("clusterResourceWhitelist") && !is_listed("clusterResourceBlacklist");
        let has_whitelist = project.at(&["spec", "namespaceResourceWhitelist"]).is_some_and(|rules| !rules.is_null());
        let in_namespace =
            (!has_whitelist || is_listed("namespaceResourceWhitelist")) && !is_listed("namespaceResourceBlacklist");
        let is_cluster_scoped = is_namespaced(object) == Some(false) || self.cluster_kinds.contains(&(group, kind));
        let is_permitted = if is_cluster_scoped { in_cluster } else { in_namespace };
        if !is_permitted {
            return Some(denial(project, "its kind"));
        }
        // The destination's own namespace is reported once, for the Application.
        let is_elsewhere = object.namespace() != text(&entry.deployer.object, &["spec", "destination", "namespace"]);
        (!is_cluster_scoped && is_elsewhere && !permits_destination(project, entry.deployer, object.namespace()))
            .then(|| denial(project, "its namespace"))
    }

    /// Returns the project of an Application. One that no deployer applies may have been applied by hand.
    fn of(&self, application: &Deployer) -> Option<&'a Value> {
        let name = given(&application.object, &["spec", "project"]).filter(|_| application.tool == Tool::Argo)?;
        let named = self.projects.iter().filter(|project| project.manifest.name() == name);
        let visible =
            named.filter(|project| project.deployer.site == *application.home() || !project.deployer.site.is_cluster);
        visible.max_by_key(|project| project.deployer.site.is_cluster).map(|project| &project.manifest.value)
    }
}

fn denial(project: &Value, subject: &str) -> String {
    format!("AppProject {} does not permit {subject}", project.name())
}

fn permits_destination(project: &Value, application: &Deployer, namespace: &str) -> bool {
    // Only Argo CD knows the server of a name, so a rule that uses the other field may match.
    let may_match_cluster = |rule: &&Value| {
        ["name", "server"].iter().all(|key| {
            let cluster = text(&application.object, &["spec", "destination", key]);
            given(rule, &[key]).is_none_or(|pattern| permits(&[pattern], cluster))
        })
    };
    let rules = list(project, &["spec", "destinations"]).iter().filter(may_match_cluster);
    permits(&Vec::from_iter(rules.map(|rule| text(rule, &["namespace"]))), namespace)
}

/// Returns whether some pattern permits a value, and none that starts with `!` denies it. An unknown value matches any.
fn permits(patterns: &[impl AsRef<str>], value: &str) -> bool {
    let is_unknown = value.is_empty() || value.contains("{{") || has_placeholder(value);
    let mut is_permitted = false;
    for pattern in patterns.iter().map(AsRef::as_ref) {
        match pattern.strip_prefix('!') {
            Some(denied) if matches_with_braces(denied, value) => return false,
            Some(_) => is_permitted = true,
            None => is_permitted |= is_unknown || matches_with_braces(pattern, value),
        }
    }
    is_permitted
}
