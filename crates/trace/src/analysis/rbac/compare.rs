//! The missing and the unused permissions of a set of roles, and the minimal role.

use super::{Access, Matcher, Role, Rule, Usage, default_rules};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// Admission plugins and other components check these verbs, so their use leaves no request of its own.
const INDIRECT_VERBS: [&str; 7] = ["approve", "attest", "bind", "escalate", "impersonate", "sign", "use"];

/// The differences between the permissions that were used and those that the roles grant.
#[derive(Debug)]
pub struct Comparison {
    /// The permissions that were needed, but that no role grants.
    pub missing: Vec<Missing>,
    /// The permissions that no request needed.
    pub unused: Vec<Unused>,
}

/// A verb on a resource that no role allows.
#[derive(Debug, Serialize)]
pub struct Missing {
    /// A rule that would allow it.
    pub rule: Rule,
    /// The number of requests that would be denied.
    pub requests: u64,
    /// The namespace of one of those requests; empty at the cluster scope.
    pub namespace: String,
    /// The name in that request.
    pub name: String,
}

/// The verbs of a rule that no request needed on one of its resources.
#[derive(Debug)]
pub struct Unused {
    /// The position of the role among the roles.
    pub role: usize,
    /// The position of the rule in the role.
    pub index: usize,
    /// The unused part of the rule.
    pub rule: Rule,
}

/// Compares the permissions that were used with the roles, all of which are assumed to be bound to the client.
pub fn compare(usage: &Usage, roles: &[Role], matcher: Matcher) -> Comparison {
    Comparison { missing: missing(usage, roles, matcher), unused: unused(usage, roles, matcher) }
}

fn missing(usage: &Usage, roles: &[Role], matcher: Matcher) -> Vec<Missing> {
    let granted: Vec<_> =
        roles.iter().flat_map(|role| role.rules.iter().map(move |rule| (role, matcher(rule)))).collect();
    let is_public = public(matcher);
    let mut missing: Vec<Missing> = Vec::new();
    for (access, &requests) in &usage.required {
        if is_public(access) || granted.iter().any(|(role, allows)| role.applies_to(access) && allows(access)) {
            continue;
        }
        let rule = rule_for(access);
        // Accesses that differ only in their namespace and name are adjacent.
        match missing.last_mut() {
            Some(last) if last.rule == rule => last.requests += requests,
            _ => {
                missing.push(Missing { rule, requests, namespace: access.namespace.clone(), name: access.name.clone() })
            }
        }
    }
    missing
}

fn unused(usage: &Usage, roles: &[Role], matcher: Matcher) -> Vec<Unused> {
    let mut unused = Vec::new();
    for (position, role) in roles.iter().enumerate() {
        let accesses: Vec<_> =
            usage.required.keys().chain(&usage.optional).filter(|access| role.applies_to(access)).collect();
        let is_used = |rule: &Rule| {
            let allows = matcher(rule);
            accesses.iter().any(|access| allows(access))
        };
        for (index, rule) in role.rules.iter().enumerate() {
            for part in rule.per_resource() {
                let is_unused = |verb: &&String| {
                    !INDIRECT_VERBS.contains(&verb.as_str())
                        && !is_used(&Rule { verbs: vec![verb.to_string()], ..part.clone() })
                };
                let verbs: Vec<_> = part.verbs.iter().filter(is_unused).cloned().collect();
                if !verbs.is_empty() {
                    unused.push(Unused { role: position, index, rule: Rule { verbs, ..part } });
                }
            }
        }
    }
    unused
}

/// Returns the rules of a ClusterRole that allows the verbs that were used on each resource, for any name.
pub fn minimal_role(usage: &Usage, matcher: Matcher) -> Vec<Rule> {
    let is_public = public(matcher);
    // A watch reveals as much as a list, and an informer needs both on a server that cannot stream lists.
    let lists = usage.optional.iter().filter(|access| access.verb == "list");
    let mut verbs: BTreeMap<(Option<&str>, String), BTreeSet<&str>> = BTreeMap::new();
    for access in usage.required.keys().chain(lists).filter(|access| !is_public(access)) {
        let key = match access.resource.as_str() {
            "" => (None, access.path.clone()),
            _ => (Some(access.group.as_str()), access.rule_resource()),
        };
        verbs.entry(key).or_default().insert(&access.verb);
    }
    let mut rules: Vec<Rule> = Vec::new();
    for ((group, target), verbs) in verbs {
        let api_groups = Vec::from_iter(group.map(str::to_owned));
        let verbs: Vec<_> = verbs.into_iter().map(str::to_owned).collect();
        let index =
            rules.iter().position(|rule| rule.api_groups == api_groups && rule.verbs == verbs).unwrap_or_else(|| {
                rules.push(Rule { api_groups, verbs, ..Rule::default() });
                rules.len() - 1
            });
        match group {
            Some(_) => rules[index].resources.push(target),
            None => rules[index].non_resource_urls.push(target),
        }
    }
    rules
}

fn public(matcher: Matcher) -> impl Fn(&Access) -> bool {
    let rules: Vec<_> = default_rules().iter().map(matcher).collect();
    move |access| rules.iter().any(|allows| allows(access))
}

fn rule_for(access: &Access) -> Rule {
    let rule = Rule { verbs: vec![access.verb.clone()], ..Rule::default() };
    match access.resource.as_str() {
        "" => Rule { non_resource_urls: vec![access.path.clone()], ..rule },
        _ => Rule { api_groups: vec![access.group.clone()], resources: vec![access.rule_resource()], ..rule },
    }
}
