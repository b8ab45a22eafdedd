//! `storage-version-migrator-controller`: rewrites all objects of a resource in its current storage version.

use crate::context::{self, Context};
use crate::controller::{Controller, Wiring};
use crate::pods;
use crate::workloads::conditions;
use client::resources::CUSTOM_RESOURCE_DEFINITIONS;
use client::{Api, Cache, Error, ListParams, Patch, PatchParams, Resource, Result};
use kinds::read::Read;
use object::{Value, map};
use runtime::internal::controller::is_race;
use std::sync::Arc;
use std::time::Duration;

const MIGRATIONS: Resource =
    Resource::known("storagemigration.k8s.io", "v1", "storageversionmigrations", "StorageVersionMigration", false);
/// For how long a new migration waits for its resource to be served, and how often it checks.
const PATIENCE: jiff::SignedDuration = jiff::SignedDuration::from_secs(60);
const RECHECK: Duration = Duration::from_secs(1);
const PAGE: u32 = 500;
const IN_PROGRESS: &str = "StorageVersionMigrationInProgress";

/// Runs StorageVersionMigrations. The keys are their names.
pub(crate) struct StorageMigrations {
    context: Context,
    /// `None` if the selected Kubernetes version lacks the kind.
    migrations: Option<Arc<Cache>>,
}

/// The result of one pass over a resource.
enum Pass {
    Succeeded,
    Failed(String),
    /// The CRD changed during the pass, so some objects may be in an earlier storage version.
    Outdated,
}

impl Controller for StorageMigrations {
    const NAME: &'static str = "storage-version-migrator-controller";
    const WORKERS: usize = 1;

    fn new(wiring: &mut Wiring) -> Self {
        let is_served = wiring.context().served("storagemigration.k8s.io/v1", "StorageVersionMigration").is_some();
        let migrations = is_served.then(|| wiring.cache(&MIGRATIONS));
        if let Some(migrations) = &migrations {
            wiring.on_those(migrations, is_pending);
        }
        StorageMigrations { context: wiring.context().clone(), migrations }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        if self.migrations.as_ref().and_then(|migrations| migrations.get_key(key)).is_none() {
            return Ok(None);
        }
        // The cache may lack this controller's last write, and a pass is too expensive to repeat.
        let api = self.context.api(&MIGRATIONS);
        let Some(mut migration) = api.find("", key).await?.filter(is_pending) else { return Ok(None) };
        let pass = match self.served(migration.sub("spec").sub("resource")) {
            Some(resource) => {
                if pods::condition(&migration, "Running").is_none() {
                    self.set(&mut migration, "Running", "True", IN_PROGRESS, "");
                    let revision = self.context.server().store().revision().to_string();
                    migration.set_at(&["status", "resourceVersion"], revision.into());
                    migration = api.update_status(&migration).await?;
                }
                self.migrate(&resource).await?
            }
            None if self.is_recent(&migration) => return Ok(Some(RECHECK)),
            None => Pass::Failed("resource not found".to_owned()),
        };
        let (kind, message) = match &pass {
            Pass::Outdated => return Ok(Some(RECHECK)),
            Pass::Succeeded => ("Succeeded", ""),
            Pass::Failed(message) => ("Failed", message.as_str()),
        };
        self.set(&mut migration, "Running", "False", IN_PROGRESS, "");
        self.set(&mut migration, kind, "True", &format!("StorageVersionMigration{kind}"), message);
        api.update_status(&migration).await.map(|_| None)
    }
}

impl StorageMigrations {
    /// Returns any served version of a resource. A write through it uses the storage version.
    fn served(&self, target: &Value) -> Option<Resource> {
        let catalogue = self.context.server().catalogue();
        let found = catalogue.resources().find(|served| {
            served.group == target.text("group")
                && served.plural == target.text("resource")
                && ["list", "patch"].iter().all(|verb| served.verbs.contains(verb))
        });
        found.map(|served| context::resource(served))
    }

    fn is_recent(&self, migration: &Value) -> bool {
        let created = pods::time(migration.sub("metadata"), "creationTimestamp");
        created.is_some_and(|created| self.context.now().duration_since(created) < PATIENCE)
    }

    /// Rewrites every object. Only then does it remove the other versions from `storedVersions` of a CRD.
    async fn migrate(&self, resource: &Resource) -> Result<Pass> {
        let definitions = self.context.api(&CUSTOM_RESOURCE_DEFINITIONS);
        let name = format!("{}.{}", resource.plural, resource.group);
        let before = definitions.find("", &name).await?;
        if let Some(message) = rewrite_all(&self.context.api(resource)).await? {
            return Ok(Pass::Failed(message));
        }
        let Some(before) = before else { return Ok(Pass::Succeeded) };
        let mut definition = definitions.get("", &name).await?;
        let differs = |field: &str| definition.sub("metadata").sub(field) != before.sub("metadata").sub(field);
        if differs("uid") || differs("generation") {
            return Ok(Pass::Outdated);
        }
        let stored = before.sub("spec").list("versions").iter().filter(|version| version.flag("storage"));
        let stored: Vec<&str> = stored.map(|version| version.text("name")).collect();
        definition.set_at(&["status", "storedVersions"], stored.into());
        definitions.update_status(&definition).await.map(|_| Pass::Succeeded)
    }

    fn set(&self, migration: &mut Value, kind: &str, holds: &str, reason: &str, message: &str) {
        let mut status = Value::Object(migration.members("status").clone());
        conditions::set(&mut status, conditions::new(kind, holds, reason, message, self.context.now(), false));
        migration.set_at(&["status"], status);
    }
}

fn is_pending(migration: &Value) -> bool {
    let holds = |kind| pods::condition(migration, kind).is_some_and(|condition| condition.text("status") == "True");
    !holds("Succeeded") && !holds("Failed")
}

/// Writes each object without changing it. Returns a message about the first one that the server rejects for good.
async fn rewrite_all(api: &Api) -> Result<Option<String>> {
    let mut params = ListParams { limit: PAGE, metadata_only: true, ..ListParams::default() };
    loop {
        let page = api.list("", &params).await?;
        for object in &page.items {
            let version = map! { "resourceVersion" => object.meta_str("resourceVersion") };
            let patch = Patch::Merge(map! { "metadata" => version }.into());
            match api.patch(object.namespace(), object.name(), &patch, &PatchParams::default()).await {
                Ok(_) => {}
                // Another client has rewritten or deleted the object.
                Err(error) if is_race(&error) => {}
                Err(error) if is_permanent(&error) => {
                    return Ok(Some(format!("failed to rewrite {}: {error}", client::cache::key(object))));
                }
                Err(error) => return Err(error),
            }
        }
        if page.continue_token.is_empty() {
            return Ok(None);
        }
        params.continue_token = page.continue_token;
    }
}

fn is_permanent(error: &Error) -> bool {
    matches!(error.code(), 400 | 403 | 413 | 422)
}
