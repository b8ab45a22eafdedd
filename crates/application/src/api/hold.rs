//! A rollback that leaves the spec alone, so that a GitOps tool has nothing to undo. It lasts until the spec changes.

use object::{Value, json, map};

use super::revision::Revision;
use super::spec::{name_policies, text};
use super::{digest, names};

/// The field with the declarations and revisions that ordinary rollbacks have replaced. A GitOps tool may still have any of them.
const FORMER: &str = "former";

/// The revision that an Application runs in place of its spec.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// The name of the revision.
    pub revision: String,
    /// Whether the manager has set it.
    pub is_automatic: bool,
    /// The revision that the spec selected when the hold began, if that is known.
    pub(crate) declared: String,
}

impl Hold {
    /// Returns the hold of an Application, unless it has declared another version since.
    pub fn of(application: &Value) -> Option<Self> {
        let stored = json::parse(application.annotation(names::HOLD)?.as_bytes()).ok()?;
        let is_automatic = stored.get("automatic") == Some(&Value::Bool(true));
        let declared = match text(&stored, "spec") == declaration(application) {
            true => text(&stored, "declared"),
            false => stored.get(FORMER)?.str_at(&[&recorded_declaration(application)])?.to_owned(),
        };
        Some(Hold { revision: text(&stored, "revision"), is_automatic, declared })
    }

    /// Returns the annotation that holds an Application while it declares what it does now, or a `former` revision.
    pub(crate) fn to_annotation(&self, application: &Value, former: &[&Revision]) -> String {
        let mut stored = map! {
            "revision" => self.revision.as_str(), "automatic" => self.is_automatic, "spec" => declaration(application),
            "declared" => self.declared.as_str(),
        };
        for revision in former {
            for declared in [revision.application(), &reapplied(application, revision)] {
                stored.object_entry(FORMER).insert(recorded_declaration(declared), revision.name.as_str());
            }
        }
        json::to_string(&stored.into())
    }

    /// Returns the annotation for an Application whose former spec has returned, so that any further change ends the hold.
    pub(crate) fn after_return(&self, application: &Value) -> Option<String> {
        let stored = json::parse(application.annotation(names::HOLD)?.as_bytes()).ok()?;
        (text(&stored, "spec") != declaration(application)).then(|| self.to_annotation(application, &[]))
    }

    /// Returns the message that explains why the spec is not deployed.
    pub fn message(&self) -> String {
        let cause = if self.is_automatic { "an automatic rollback" } else { "a rollback" };
        format!(
            "{cause} holds it at {}, so its spec is not deployed until it has a new version or you remove the annotation {}",
            self.revision,
            names::HOLD
        )
    }
}

/// Returns an Application after an apply of a revision's manifest, which leaves the annotations of a rollback in place.
fn reapplied(application: &Value, revision: &Revision) -> Value {
    let mut applied = application.clone();
    applied.set_at(&["spec"], revision.spec());
    if !revision.publish_version.is_empty() {
        applied.set_at(&["metadata", "annotations", names::PUBLISH_VERSION], revision.publish_version.as_str().into());
    }
    applied
}

/// Returns the declaration of an Application in the form that its revision has.
fn recorded_declaration(application: &Value) -> String {
    let mut recorded = application.clone();
    recorded.get_mut("spec").into_iter().for_each(name_policies);
    declaration(&recorded)
}

fn declaration(application: &Value) -> String {
    match application.annotation(names::PUBLISH_VERSION).unwrap_or_default() {
        // An edit that a publish version hides declares nothing. The one that a rollback has added hides none.
        version if !version.is_empty() && application.annotation(names::ROLLBACK_TO).is_none() => {
            format!("published:{version}")
        }
        version => digest::hex(&vec![application.get("spec").cloned().unwrap_or_default(), version.into()].into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_hold_covers_a_former_version() {
        let hold =
            r#"{"declared":"shop-v1","former":{"published:v2":"shop-v2"},"revision":"shop-v1","spec":"published:v1"}"#;
        for (version, expected) in [("v1", Some("shop-v1")), ("v2", Some("shop-v2")), ("v3", None)] {
            let annotations = map! { names::HOLD => hold, names::PUBLISH_VERSION => version };
            let found = Hold::of(&map! { "metadata" => map! { "annotations" => annotations } }.into());
            assert_eq!(found.map(|hold| hold.declared).as_deref(), expected);
        }
    }

    #[test]
    fn a_stored_hold_ends_only_with_another_version() {
        let stored = include_str!("hold.fixture.json");
        let application = |text: &str| json::parse(text.as_bytes()).unwrap();
        let hold = Hold::of(&application(stored)).unwrap();
        assert_eq!(hold, Hold { revision: "shop-v1".to_owned(), is_automatic: true, declared: "shop-v2".to_owned() });
        assert_eq!(
            Some(hold.to_annotation(&application(stored), &[]).as_str()),
            application(stored).annotation(names::HOLD)
        );
        for (old, new, lasts) in
            [("webservice", "worker", true), ("\"v2\"", "\"v3\"", false), ("\"v2\"", "\"\"", false)]
        {
            assert_eq!(Hold::of(&application(&stored.replace(old, new))).is_some(), lasts, "{new}");
        }
    }
}
