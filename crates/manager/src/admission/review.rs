//! AdmissionReviews (`admission.k8s.io/v1`): the requests of an API server to a webhook, and their responses.

use super::{Admission, Context, Request, marks};
use base64::{Engine, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use object::{Map, Status, Value, json, map};
use tenancy::internal::Rejection;

/// The admission phase of a webhook call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Mutates the object.
    Mutate,
    /// Whether the write may happen.
    Validate,
}

/// Returns the response to an AdmissionReview.
///
/// # Errors
///
/// The input is not a review, or the manager is not ready. The API server then applies the webhook's failure policy.
pub async fn respond(admission: &Admission, step: Step, review: &Value, now: Timestamp) -> Result<Value, String> {
    let review = Review::read(admission, review)?;
    let (request, mut warnings) = (review.request(now), Vec::new());
    let dry_run = review.field("dryRun") == Some(&Value::Bool(true));
    let result = match (step, review.field("object")) {
        (Step::Validate, object) => {
            let mut context = Context { dry_run, warnings: &mut warnings };
            let options = review.field("options").unwrap_or(&Value::Null);
            admission.admit_with(&request, options, object, &mut context).await.map(|()| Vec::new())
        }
        (Step::Mutate, None) => Ok(Vec::new()),
        (Step::Mutate, Some(object)) => {
            let mut changed = object.clone();
            admission.prepare(&request, &mut changed, dry_run).await.map(|_| {
                warnings.extend(marks::warnings(&request, object, &changed));
                patch(object, &changed)
            })
        }
    };
    Ok(response(&review, result, warnings))
}

/// Runs the part of [`respond`] that needs no I/O, which excludes tenant rules and quotas.
///
/// # Errors
///
/// Those of [`respond`].
pub fn answer(admission: &Admission, step: Step, review: &Value, now: Timestamp) -> Result<Value, String> {
    let review = Review::read(admission, review)?;
    let result = match (step, review.field("object")) {
        (Step::Validate, object) => admission.validate(&review.request(now), object).map(|()| Vec::new()),
        (Step::Mutate, None) => Ok(Vec::new()),
        (Step::Mutate, Some(object)) => {
            let mut changed = object.clone();
            admission.mutate(&review.request(now), &mut changed).map(|_| patch(object, &changed))
        }
    };
    Ok(response(&review, result.map_err(Rejection::Denied), Vec::new()))
}

fn response(review: &Review<'_>, result: Result<Vec<Value>, Rejection>, warnings: Vec<String>) -> Value {
    let mut response = map! { "uid" => text(review.body, &["uid"]) };
    if !warnings.is_empty() {
        response.insert("warnings", warnings);
    }
    match result {
        Ok(patch) => {
            response.insert("allowed", true);
            if !patch.is_empty() {
                response.insert("patchType", "JSONPatch");
                response.insert("patch", STANDARD.encode(json::to_vec(&Value::Array(patch))));
            }
        }
        Err(rejection) => {
            let mut status = rejection.into_status(|why| Status::new(403, "Forbidden", why)).to_value();
            ["apiVersion", "kind", "metadata", "status"].into_iter().for_each(|field| drop(status.remove_at(&[field])));
            response.insert("allowed", false);
            response.insert("status", status);
        }
    }
    let answer = map! { "apiVersion" => "admission.k8s.io/v1", "kind" => "AdmissionReview", "response" => response };
    answer.into()
}

/// Returns the user who sent the write under review.
pub fn user(review: &Value) -> &str {
    text(review, &["request", "userInfo", "username"])
}

/// Returns whether a response denies the write.
pub fn is_refusal(answer: &Value) -> bool {
    answer.at(&["response", "allowed"]).and_then(Value::as_bool) == Some(false)
}

/// The `request` of an AdmissionReview.
struct Review<'a> {
    body: &'a Value,
    groups: Vec<String>,
}

impl<'a> Review<'a> {
    fn read(admission: &Admission, review: &'a Value) -> Result<Self, String> {
        let body = review
            .get("request")
            .filter(|r| r.as_object().is_some())
            .ok_or("expected an AdmissionReview with a request")?;
        if !admission.is_ready() {
            return Err(runtime::admission::STARTING.to_owned());
        }
        let groups = body.at(&["userInfo", "groups"]).and_then(Value::as_array).unwrap_or_default();
        Ok(Review { body, groups: groups.iter().filter_map(Value::as_str).map(str::to_owned).collect() })
    }

    fn field(&self, name: &str) -> Option<&'a Value> {
        self.body.get(name).filter(|value| !value.is_null())
    }

    fn request(&self, now: Timestamp) -> Request<'_> {
        let body = self.body;
        Request {
            operation: text(body, &["operation"]),
            group: text(body, &["resource", "group"]),
            resource: text(body, &["resource", "resource"]),
            kind: text(body, &["kind", "kind"]),
            subresource: text(body, &["subResource"]),
            namespace: text(body, &["namespace"]),
            name: text(body, &["name"]),
            user: text(body, &["userInfo", "username"]),
            groups: &self.groups,
            old: self.field("oldObject"),
            now,
        }
    }
}

fn patch(from: &Value, to: &Value) -> Vec<Value> {
    let mut patch = Vec::new();
    operations("", from, to, &mut patch);
    patch
}

fn text<'a>(value: &'a Value, path: &[&str]) -> &'a str {
    value.str_at(path).unwrap_or_default()
}

/// The operations of a JSON patch that make one value of another.
fn operations(path: &str, from: &Value, to: &Value, out: &mut Vec<Value>) {
    let mut put = |op: &str, path: String, value: Option<&Value>| {
        let mut operation = map! { "op" => op, "path" => path };
        if let Some(value) = value {
            operation.insert("value", value.clone());
        }
        out.push(operation.into());
    };
    match (from, to) {
        (from, to) if from == to => {}
        (Value::Object(from), Value::Object(to)) => {
            for (key, _) in from.iter().filter(|(key, _)| !to.contains_key(key)) {
                put("remove", below(path, key), None);
            }
            for (key, value) in to.iter().filter(|(key, _)| !from.contains_key(key)) {
                put("add", below(path, key), Some(value));
            }
            each(path, from, to, out);
        }
        (Value::Array(from), Value::Array(to)) if from.len() == to.len() => {
            for (i, (from, to)) in from.iter().zip(to).enumerate() {
                operations(&format!("{path}/{i}"), from, to, out);
            }
        }
        (_, to) => put("replace", path.to_owned(), Some(to)),
    }
}

fn each(path: &str, from: &Map, to: &Map, out: &mut Vec<Value>) {
    for (key, old) in from.iter() {
        if let Some(new) = to.get(key) {
            operations(&below(path, key), old, new, out);
        }
    }
}

fn below(path: &str, key: &str) -> String {
    format!("{path}/{}", key.replace('~', "~0").replace('/', "~1"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    fn read(text: &str) -> Value {
        yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn changes_are_narrow_patches() {
        for (from, to, expected) in [
            ("{a: 1}", "{a: 1}", "[]"),
            (
                "{a: 1, b: 2}",
                "{a: 3, c: {d: 4}}",
                r#"[{"op":"remove","path":"/b"},{"op":"add","path":"/c","value":{"d":4}},{"op":"replace","path":"/a","value":3}]"#,
            ),
            ("{l: [{}, {x: 1}]}", "{l: [{p: {q: 1}}, {x: 1}]}", r#"[{"op":"add","path":"/l/0/p","value":{"q":1}}]"#),
            ("{l: [1]}", "{l: [1, 2]}", r#"[{"op":"replace","path":"/l","value":[1,2]}]"#),
            ("{m: {}}", "{m: {a/b~c: x}}", r#"[{"op":"add","path":"/m/a~1b~0c","value":"x"}]"#),
        ] {
            let mut out = Vec::new();
            operations("", &read(from), &read(to), &mut out);
            assert_eq!(json::to_string(&Value::Array(out)), expected, "{from} {to}");
        }
    }

    #[test]
    fn nothing_is_answered_before_the_manager_knows_anything() {
        let now = Timestamp::UNIX_EPOCH;
        let admission = Admission::default();
        let review = read("{request: {uid: u, operation: DELETE, userInfo: {username: bob}}}");
        let answer = |review| answer(&admission, Step::Validate, review, now);
        assert_eq!(answer(&review), Err("the manager is starting; try again".to_owned()));
        assert_eq!(answer(&read("{}")), Err("expected an AdmissionReview with a request".to_owned()));
        assert_eq!(user(&review), "bob");
    }
}
