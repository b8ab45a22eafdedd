//! Who may approve a permit, and when.

use crate::api::permit::{Actor, Approvals, Approver};
use crate::resources::condition::ApprovalCondition;
use object::Value;
use runtime::internal::typed;

/// Checks an approval against the rules that a permit recorded. `reviewer` has `name`, `type` and `groups`; without one,
/// the system approves.
///
/// # Errors
///
/// The reason why the permit may not be approved.
pub fn check(approvals: &Value, permit: &Value, reviewer: Option<&Value>) -> Result<(), String> {
    check_rules(&typed::read(approvals).map_err(|error| format!("approvals: {error}"))?, permit, reviewer)
}

/// Runs [`check`] for parsed rules.
pub(crate) fn check_rules(rules: &Approvals, permit: &Value, reviewer: Option<&Value>) -> Result<(), String> {
    if let Some(reviewer) = reviewer.filter(|_| !rules.approvers.is_empty()) {
        let reviewer: Actor = typed::read(reviewer).map_err(|error| format!("reviewer: {error}"))?;
        if !rules.approvers.iter().any(|approver| is_approver(approver, &reviewer)) {
            return Err(format!("{:?} is not an approver of this request", reviewer.name));
        }
    }
    let requester = permit.at(&["spec", "requester"]).unwrap_or(&Value::Null);
    let mut unmet = Vec::new();
    for condition in &rules.conditions {
        let shown = condition.split_whitespace().collect::<Vec<_>>().join(" ");
        match ApprovalCondition::new(condition).and_then(|c| c.evaluate(permit, requester, reviewer)) {
            Ok(true) => return Ok(()),
            Ok(false) => unmet.push(format!("`{shown}` is false")),
            Err(error) => unmet.push(format!("`{shown}` failed: {error}")),
        }
    }
    if unmet.is_empty() { Ok(()) } else { Err(format!("no approval condition is met: {}", unmet.join("; "))) }
}

fn is_approver(Approver { kind, name }: &Approver, reviewer: &Actor) -> bool {
    let account = reviewer.name.strip_prefix("system:serviceaccount:");
    match kind.as_str() {
        _ if name.is_empty() => false,
        "Group" => reviewer.groups.contains(name),
        "ServiceAccount" if account.is_some_and(|it| it == name || it.replace(':', "/") == *name) => true,
        _ => reviewer.name == *name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    #[test]
    fn approvers_and_conditions_must_both_agree() {
        let permit = "{spec: {reason: fire, requester: {name: bob, groups: [dev]}}}";
        let alice = Some("{name: alice, type: User, groups: [ops]}");
        for (rules, reviewer, expected) in [
            ("{}", alice, true),
            ("{approvers: [{kind: User, name: alice}]}", alice, true),
            ("{approvers: [{kind: User, name: carol}, {kind: Group, name: ops}]}", alice, true),
            ("{approvers: [{kind: User, name: carol}]}", alice, false),
            ("{approvers: [{kind: User, name: carol}]}", None, true),
            (
                "{approvers: [{kind: ServiceAccount, name: 'system:serviceaccount:a:b'}]}",
                Some("{name: 'system:serviceaccount:a:b'}"),
                true,
            ),
            ("{conditions: ['reviewer.name != requester.name']}", alice, true),
            ("{conditions: ['reviewer.name != requester.name']}", Some("{name: bob}"), false),
            ("{conditions: ['false', \"request.spec.reason == 'fire'\"]}", None, true),
            ("{conditions: ['reviewer.name == \"x\"']}", None, false),
            ("{approvers: [{kind: User, name: alice}], conditions: ['false']}", alice, false),
        ] {
            let read = |t: &str| yaml::parse(t.as_bytes()).unwrap();
            let got = check(&read(rules), &read(permit), reviewer.map(read).as_ref());
            assert_eq!(got.is_ok(), expected, "{rules} {reviewer:?}: {got:?}");
        }
    }
}
