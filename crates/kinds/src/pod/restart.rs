//! The restart policies and restart rules of single containers.

use crate::check::{self, Errors};
use crate::read::Read;
use object::Value;
use object::field::{FieldError, Path};
use object::internal::version::{Behavior, gate_enabled};

const RULES: &str = "restartPolicyRules";
const RESTART_ALL: &str = "RestartAllContainers";

fn can_restart_all() -> bool {
    gate_enabled("RestartAllContainersOnContainerExits")
}

pub(super) fn validate_container(container: &Value, path: &Path<'_>, out: &mut Errors) {
    // Where the field exists and its gate is off, it has been dropped unless the Pod used it before.
    if Behavior::ContainerRestartPolicies.is_active() {
        policy_and_rules(container, path, out);
    } else if container.has("restartPolicy") {
        out.push(FieldError::forbidden(&path.child("restartPolicy"), "may not be set for non-init containers"));
    }
}

pub(super) fn validate_init_container(container: &Value, path: &Path<'_>, out: &mut Errors) {
    let has_rules = !container.list(RULES).is_empty();
    match container.sub("restartPolicy").as_str() {
        None if has_rules && Behavior::InitRestartRulesNeedPolicy.is_active() => out.push(missing_policy(path)),
        None => {}
        Some(_) if !Behavior::ContainerRestartPolicies.is_active() => {
            check::one_of(container, "restartPolicy", &["Always"], path, out);
        }
        Some("Always") if has_rules && !can_restart_all() => {
            let why = "restartPolicyRules are not allowed for init containers with restart policy Always";
            out.push(FieldError::forbidden(&path.child(RULES), why));
        }
        Some(_) => policy_and_rules(container, path, out),
    }
}

fn missing_policy(path: &Path<'_>) -> FieldError {
    FieldError::required(&path.child("restartPolicy"), "must specify restartPolicy when restart rules are used")
}

fn policy_and_rules(container: &Value, path: &Path<'_>, out: &mut Errors) {
    let (rules, list) = (container.list(RULES), path.child(RULES));
    if container.has("restartPolicy") {
        check::one_of(container, "restartPolicy", &["Always", "Never", "OnFailure"], path, out);
    } else if !rules.is_empty() {
        out.push(missing_policy(path));
    }
    limit(rules.len(), 20, &list, out);
    for (i, rule) in rules.iter().enumerate() {
        let at = list.index(i);
        let actions: &[&str] = if can_restart_all() { &["Restart", RESTART_ALL] } else { &["Restart"] };
        check::one_of(rule, "action", actions, &at, out);
        let (codes, at) = (rule.sub("exitCodes"), at.child("exitCodes"));
        if codes.is_null() {
            out.push(FieldError::required(&at, "must be specified"));
        } else {
            check::one_of(codes, "operator", &["In", "NotIn"], &at, out);
            limit(codes.list("values").len(), 255, &at.child("values"), out);
        }
    }
}

fn limit(count: usize, max: usize, path: &Path<'_>, out: &mut Errors) {
    if Behavior::RevisedBuiltInErrors.is_active() {
        check::at_most(count, max, path, out);
    } else if count > max {
        out.push(FieldError::too_long(path, max as i64));
    }
}

/// Returns whether a container of the list `list` may run again after it has exited with `code`.
pub(crate) fn may_restart(spec: &Value, list: &str, name: &str, code: i64) -> bool {
    if list == "ephemeralContainers" {
        return false;
    }
    let restarts_all = |container: &Value| container.list(RULES).iter().any(|rule| rule.text("action") == RESTART_ALL);
    if spec.list("containers").iter().chain(spec.list("initContainers")).any(restarts_all) {
        return true;
    }
    let container = spec.list(list).iter().find(|container| container.text("name") == name);
    let Some(container) = container.or((!gate_enabled("ContainerRestartRules")).then_some(&Value::Null)) else {
        return false;
    };
    let matches = |rule: &Value| {
        let codes = rule.sub("exitCodes");
        codes.list("values").contains(&Value::Int(code)) == (codes.text("operator") == "In")
    };
    let policy = container.sub("restartPolicy").as_str().unwrap_or(spec.text("restartPolicy"));
    container.list(RULES).iter().any(matches) || policy == "Always" || policy == "OnFailure" && code != 0
}
