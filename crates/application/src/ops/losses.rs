//! Names the data that a command is about to delete. Writes nothing.

use keeper::internal::prune::is_parent;
use keeper::internal::restore;
use object::{Value, map};

use super::applications::Applications;
use super::{Error, delete, diff, forecast, get, resources};
use crate::api::names;
use crate::api::view::StatusView;
use crate::dispatch::write::Writer;
use crate::policy::Policies;
use crate::tracker::{Entry, Tracker, Trackers};

/// A command that can delete data.
#[derive(Clone, Copy, Debug)]
pub enum Command<'a> {
    /// The deletion of the Application.
    Delete,
    /// A rollback to a revision, or to the default one.
    Rollback(Option<&'a str>),
    /// An edit that applies a manifest.
    Apply(&'a Value),
}

impl Applications {
    /// Returns a sentence for each object with data that a command would delete.
    ///
    /// # Errors
    ///
    /// If the Application, its trackers or its policies cannot be read.
    pub async fn losses(&self, namespace: &str, name: &str, command: Command<'_>) -> Result<Vec<String>, Error> {
        let application = match get(&self.client, namespace, name).await {
            Err(Error::NotFound { .. }) => return Ok(Vec::new()),
            found => found?,
        };
        let trackers = resources::trackers(&self.client, &application).await?;
        let unadopted =
            Vec::from_iter(unadopted(&application, &trackers).filter(|_| matches!(command, Command::Delete)));
        if !may_have_data(&trackers) {
            return Ok(unadopted);
        }
        if let Command::Rollback(to) = command {
            // The rollback itself reports that it has no target.
            return Ok(self.forecast_rollback(&application, to).await?.unwrap_or_default().losses);
        }
        let connected = self.connect(true).await?;
        if let Command::Apply(manifest) = command {
            return Ok(diff::forecast(&self.client, connected.clusters(), manifest, &[]).await?.losses);
        }
        let (owner, guard) = (client::cache::key(&application), forecast::guard(&trackers, &application));
        let policies = Policies::for_deletion(&application).map_err(|error| Error::Rejected(error.to_string()))?;
        let fleet = connected.clusters().fleet;
        let writer = Writer { fleet, owner: &owner, policies: &policies, orphans: false, actor: None };
        let others = super::namespaced::applications(&self.client, application.namespace());
        let (mut garbage, mut rivals) =
            delete::find_remains(&self.client, writer, &application, others, &trackers, &guard).await?;
        rivals.retain(|rival| rival.is_certain);
        garbage.note_rivals(rivals);
        Ok([garbage.losses(&garbage.decide(&guard)), unadopted].concat())
    }
}

/// Returns a warning if an Application was restored without its trackers, and its workflow has not applied all objects again.
fn unadopted(application: &Value, trackers: &Trackers) -> Option<String> {
    let has_saved_tracker =
        trackers.iter().any(|it| restore::is_restored(&map! { "metadata" => it.metadata.clone() }.into()));
    let is_incomplete = restore::last_saved_write(application).is_some()
        && !has_saved_tracker
        && StatusView::of(application).run.phase_name != "succeeded";
    is_incomplete.then(|| format!(
        "the Application was restored without its ResourceTrackers, so the objects that it has not applied since stay; they have the label {}={}",
        names::APP_NAME, application.name()
    ))
}

fn may_have_data(trackers: &Trackers) -> bool {
    let rules = trackers.current.as_ref().map(Tracker::prune_rules).unwrap_or_default();
    let may_be_data = |entry: &Entry| {
        let key = entry.identity.object();
        key.kind == "StatefulSet"
            || is_parent(&key)
            || rules.may_own_data(&key)
            || rules.is_data(&key, &entry.to_object())
    };
    resources::entries(trackers).any(may_be_data)
}
