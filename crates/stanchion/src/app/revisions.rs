//! `stanchion app history` and `stanchion app rollback`.

use application::internal::operations::{Awaited, Command, RollbackRequest};
use application::ops::rollback;
use object::Value;

use super::changes;
use super::commands::Session;
use super::view::{self, list, text};
use crate::cluster::Failure;
use crate::terminal::{Document, Output, Wait, note, print, say, table};

impl Session {
    /// Lists the revisions, and if `is_full` also the rollouts and rollbacks.
    pub async fn history(&self, name: &str, is_full: bool, output: Option<Output>) -> Result<(), Failure> {
        let document = Document::of(output);
        if let (true, Some(document)) = (is_full, document) {
            print(&document.one(self.applications().history(&self.namespace, name).await?));
            return Ok(());
        }
        let application = self.application(name).await?;
        let revisions = rollback::history(&self.client, &application).await?;
        let revisions: Vec<Value> = revisions.into_iter().map(|revision| revision.object).collect();
        let current = text(&application, &["status", "latestRevision", "name"]);
        match document {
            Some(document) => print(&document.list(revisions)),
            None => print(&view::history(&revisions, current, output == Some(Output::Wide))),
        }
        if is_full {
            let history = self.applications().history(&self.namespace, name).await?;
            let rollout = |it: &Value| {
                let mut row = ["started", "revision", "cause", "requestedBy", "outcome", "message"]
                    .map(|key| text(it, &[key]).to_owned());
                match (row[4].is_empty(), it.get("reverted") == Some(&Value::Bool(true))) {
                    (true, _) => row[4] += "in progress",
                    (false, true) => row[4] += ", rolled back",
                    (false, false) => {}
                }
                row.to_vec()
            };
            let rows: Vec<_> = list(&history, &["rollouts"]).iter().rev().map(rollout).collect();
            if !rows.is_empty() {
                print(&format!(
                    "\n{}",
                    table(&["STARTED", "REVISION", "CAUSE", "REQUESTED_BY", "OUTCOME", "MESSAGE"], &rows)
                ));
            }
            let row =
                |it: &Value| ["time", "from", "to", "user", "reason"].map(|key| text(it, &[key]).to_owned()).to_vec();
            let rows: Vec<_> = list(&history, &["rollbacks"]).iter().rev().map(row).collect();
            if !rows.is_empty() {
                print(&format!("\n{}", table(&["ROLLED_BACK", "FROM", "TO", "USER", "REASON"], &rows)));
            }
        }
        Ok(())
    }

    /// Shows what a rollback would do.
    pub async fn preview_rollback(
        &self,
        name: &str,
        to: Option<&str>,
        document: Option<Document>,
    ) -> Result<(), Failure> {
        let preview = self.applications().preview_rollback(&self.namespace, name, to).await?;
        if let Some(document) = document {
            print(&document.one(preview));
            return Ok(());
        }
        let to = text(&preview, &["to"]);
        match text(&preview, &["from"]) {
            // The spec that the rollback replaces has no revision yet.
            from if from == to => say!("{name} would roll back to {to}"),
            from => say!("{name} would roll back from {from} to {to}"),
        }
        changes::print_hunks(list(&preview, &["spec"]), "spec", ["current", to]);
        changes::print_forecast(&preview);
        if !changes::has_changes(&preview) {
            say!("no object would change");
        }
        if let Some(rival) = preview.str_at(&["rival"]).filter(|rival| !rival.is_empty()) {
            note!("warning: {}", crate::terminal::escape(rival));
        }
        let [uid, digest] = ["uid", "digest"].map(|key| text(&preview, &["seen", key]));
        note!(
            "To roll back only if nothing has changed since this preview, add: --to {to} --uid {uid} --digest {digest}"
        );
        Ok(())
    }

    /// Rolls an Application back.
    pub async fn rollback(
        &self,
        name: &str,
        request: RollbackRequest<'_>,
        wait: Wait,
        document: Option<Document>,
    ) -> Result<(), Failure> {
        let before = self.application(name).await.unwrap_or_default();
        self.print_losses(name, Command::Rollback(request.to)).await;
        let result = self.applications().rollback(&self.namespace, name, request).await?;
        changes::print_warnings(&result);
        let after = self.application(name).await;
        for component in after.iter().flat_map(|after| removed_charts(&before, after)) {
            note!(
                "warning: the rollback removes component {component}, and with it any release that it installed or adopted"
            );
        }
        let to = text(&result, &["to"]).to_owned();
        let replaces_run = result.get("replacesRun").is_some();
        match document {
            Some(document) => print(&document.one(result)),
            None if result.get("alreadyCurrent").is_some() => say!("{name} is already at {to}"),
            None => say!("{name} rolling back to {to}"),
        }
        if !wait.wait {
            return Ok(());
        }
        let mut awaited = Awaited::new(after?, self.semantics);
        // Another client may have applied its spec again before the Application was read.
        awaited.target = Some(to);
        if replaces_run {
            awaited.ignore_run_of(&before);
        }
        self.until_running(&mut awaited, wait).await
    }
}

/// Returns the `helmchart` components that an Application has lost, unless another component names the same release.
fn removed_charts<'a>(before: &'a Value, after: &'a Value) -> Vec<&'a str> {
    let charts = |application: &'a Value| {
        list(application, &["spec", "components"]).iter().filter(|it| text(it, &["type"]) == "helmchart")
    };
    let release = |it: &'a Value| it.str_at(&["properties", "release", "name"]).or(it.str_at(&["name"]));
    let stays =
        |old: &'a Value| charts(after).any(|new| new.get("name") == old.get("name") || release(new) == release(old));
    charts(before).filter(|&old| !stays(old)).map(|old| text(old, &["name"])).collect()
}
