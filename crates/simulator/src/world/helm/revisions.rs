//! The revisions of a release, and the Secrets in which Helm stores them.

use super::{CommandLine, TEMPLATE, TEMPLATE_NAME, events};
use crate::Error;
use crate::generate::manifests::object;
use crate::id::{CLAIM, items, text};
use crate::user::convert;
use base64::{Engine, engine::general_purpose::STANDARD};
use client::resources::SECRETS;
use client::{Api, Client, DeleteParams, ListParams};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::Write;

/// The order in which Helm writes the kinds that the generator uses.
const ORDER: [&str; 6] = ["Secret", "ConfigMap", CLAIM, "Deployment", "StatefulSet", "Job"];

#[derive(Clone)]
pub struct Revision {
    pub number: u64,
    pub status: String,
    pub description: String,
    pub values: Value,
    /// The phase of each hook that has run, by its position in the values.
    pub phases: BTreeMap<usize, String>,
}

impl Revision {
    fn read(secret: &object::Value) -> Result<Self, Error> {
        let packed = STANDARD.decode(STANDARD.decode(secret.str_at(&["data", "release"]).unwrap_or_default())?)?;
        let content: Value = serde_json::from_str(&std::io::read_to_string(GzDecoder::new(packed.as_slice()))?)?;
        let phases = items(&content, "/hooks").iter().map(|hook| text(hook, "/last_run/phase").to_owned());
        Ok(Revision {
            number: content["version"].as_u64().ok_or("the revision has no number")?,
            status: text(&content, "/info/status").to_owned(),
            description: text(&content, "/info/description").to_owned(),
            phases: hooks(&content["config"]).map(|(index, _)| index).zip(phases).collect(),
            values: content["config"].clone(),
        })
    }

    /// Returns the manifests that are not hooks.
    pub fn members(&self) -> Vec<Value> {
        let members = items(&self.values, "/objects").iter().filter(|it| events(it).next().is_none());
        let mut members = Vec::from_iter(members.cloned());
        members.sort_by_key(|member| ORDER.iter().position(|kind| member["kind"] == *kind));
        members
    }

    /// Returns the document that Helm stores, and prints after a dry run.
    pub fn content(&self, line: &CommandLine) -> Value {
        let hooks = hooks(&self.values).map(|(index, hook)| {
            json!({
                "kind": hook["kind"], "name": hook["metadata"]["name"], "events": Vec::from_iter(events(hook)),
                "manifest": hook.to_string(), "last_run": {"phase": self.phases.get(&index).map_or("", String::as_str)},
            })
        });
        let template = json!({"name": TEMPLATE_NAME, "data": STANDARD.encode(TEMPLATE)});
        json!({
            "name": line.release, "namespace": line.namespace, "version": self.number, "config": self.values,
            "info": {"status": self.status, "description": self.description},
            "chart": {"metadata": {"name": "objects", "version": "1.0.0"}, "templates": [template]},
            "manifest": String::from_iter(self.members().iter().map(|member| format!("---\n{member}\n"))),
            "hooks": Vec::from_iter(hooks),
        })
    }
}

fn hooks(values: &Value) -> impl Iterator<Item = (usize, &Value)> {
    items(values, "/objects").iter().enumerate().filter(|(_, manifest)| events(manifest).next().is_some())
}

pub struct Revisions<'a> {
    /// The revisions before this command, oldest first.
    pub stored: Vec<Revision>,
    secrets: Api,
    line: &'a CommandLine,
}

impl<'a> Revisions<'a> {
    pub async fn read(client: &Client, line: &'a CommandLine) -> Result<Self, Error> {
        let secrets = client.api(&SECRETS);
        let params =
            ListParams { label_selector: format!("name={},owner=helm", line.release), ..ListParams::default() };
        let listed = secrets.list(&line.namespace, &params).await?.items;
        let mut stored = listed.iter().map(Revision::read).collect::<Result<Vec<_>, _>>()?;
        stored.sort_by_key(|revision| revision.number);
        Ok(Revisions { stored, secrets, line })
    }

    pub fn deployed(&self) -> impl Iterator<Item = &Revision> {
        self.stored.iter().filter(|revision| revision.status == "deployed")
    }

    /// Returns the pending revision of an `install`, an `upgrade` or a `rollback`.
    pub fn next(&self, values: Value, event: &str, description: &str) -> Revision {
        Revision {
            number: self.stored.last().map_or(1, |last| last.number + 1),
            status: format!("pending-{event}"),
            description: description.to_owned(),
            values,
            phases: BTreeMap::new(),
        }
    }

    /// Stores a new revision, after deleting the oldest ones beyond the limit. The deployed one always stays.
    pub async fn create(&self, revision: &Revision) -> Result<(), Error> {
        let deployed = self.deployed().last().map(|it| it.number);
        let surplus = (self.stored.len() + 1).saturating_sub(self.line.history_max);
        for old in Vec::from_iter(self.stored.iter().filter(|it| Some(it.number) != deployed).take(surplus)) {
            self.delete(old).await?;
        }
        self.secrets.create(&self.line.namespace, &self.secret(revision)?).await?;
        Ok(())
    }

    pub async fn update(&self, revision: &Revision, status: &str) -> Result<(), Error> {
        self.secrets.update(&self.secret(&Revision { status: status.to_owned(), ..revision.clone() })?).await?;
        Ok(())
    }

    pub async fn delete(&self, revision: &Revision) -> Result<(), Error> {
        self.secrets.delete(&self.line.namespace, &self.name(revision), &DeleteParams::default()).await?;
        Ok(())
    }

    fn name(&self, revision: &Revision) -> String {
        format!("sh.helm.release.v1.{}.v{}", self.line.release, revision.number)
    }

    fn secret(&self, revision: &Revision) -> Result<object::Value, Error> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(revision.content(self.line).to_string().as_bytes())?;
        let data = json!({"release": STANDARD.encode(STANDARD.encode(encoder.finish()?))});
        let version = revision.number.to_string();
        let labels = json!({"name": self.line.release, "owner": "helm", "status": revision.status, "version": version});
        let fields = json!({"metadata": {"labels": labels}, "type": "helm.sh/release.v1", "data": data});
        convert(&object("Secret", &format!("{}/{}", self.line.namespace, self.name(revision)), fields))
    }
}
