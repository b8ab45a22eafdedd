//! `stanchion app prune`: listing held objects, and deciding about them.

use application::api::status;
use application::internal::held::{self, Held};
use application::internal::operations::Seen;
use keeper::internal::prune::DELETION_HELD;
use object::{Value, map};

use super::commands::Session;
use super::view::list;
use crate::cluster::Failure;
use crate::terminal::{Document, Output, note, print, say, table};

impl Session {
    /// Lists the held objects of an Application.
    pub async fn held(&self, name: &str, output: Option<Output>) -> Result<(), Failure> {
        let application = self.application(name).await?;
        let Held { objects: held, omitted } = held::list(&self.client, &application).await?;
        if omitted > 0 {
            note!("warning: {omitted} more objects are held; they are listed after you have decided about these");
        }
        let objects = held.iter().map(|(entry, hold)| {
            Value::from(map! {
                "cluster" => if entry.cluster.is_empty() { "local" } else { &entry.cluster },
                "namespace" => entry.identity.namespace.clone(),
                "kind" => entry.identity.kind.kind.clone(),
                "name" => entry.identity.name.clone(),
                "uid" => hold.uid.as_str(),
                "reason" => hold.reason.name(),
            })
        });
        let row = |object: Value| {
            let cell = |key| object.str_at(&[key]).filter(|text| !text.is_empty()).unwrap_or("-").to_owned();
            ["cluster", "namespace", "kind", "name", "uid", "reason"].map(cell).to_vec()
        };
        match Document::of(output) {
            Some(document) => print(&document.one(Value::Array(objects.collect()))),
            None if held.is_empty() => note!("No objects are held."),
            None => {
                let head = ["CLUSTER", "NAMESPACE", "KIND", "NAME", "UID", "REASON"];
                print(&table(&head, &objects.map(row).collect::<Vec<_>>()));
            }
        }
        Ok(())
    }

    /// Approves the deletion of some held objects, and releases others.
    pub async fn prune(
        &self,
        name: &str,
        [approve, release]: [&[String]; 2],
        seen: Option<&Seen>,
        document: Option<Document>,
    ) -> Result<(), Failure> {
        let result = self.applications().decide_held(&self.namespace, name, approve, release, seen).await?;
        if let Some(document) = document {
            print(&document.one(result));
            return Ok(());
        }
        let [approved, released] = ["approved", "released"].map(|key| list(&result, &[key]));
        approved.iter().filter_map(Value::as_str).for_each(|uid| say!("{uid} approved for deletion"));
        released.iter().filter_map(Value::as_str).for_each(|uid| say!("{uid} released"));
        if approved.is_empty() && released.is_empty() {
            note!("No objects are held.");
        }
        Ok(())
    }
}

/// Returns the message with which an Application reports its held objects.
pub fn message(application: &Value) -> Option<&str> {
    status::condition(application, DELETION_HELD)?.str_at(&["message"])
}
