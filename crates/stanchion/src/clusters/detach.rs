//! `stanchion cluster detach`.

use super::Detach;
use super::commands::{Session, counted};
use crate::cluster::{Connections, Failure};
use crate::terminal::{Progress, note, say};
use application::ops::detach::{Cleanup, Error, Inventory, Plan};
use std::io::{IsTerminal, Write};
use std::sync::Arc;
use std::time::Duration;

impl Session {
    /// Detaches a cluster, prompting for the fate of its objects if no flag specifies it.
    pub async fn detach(&self, detach: Detach) -> Result<(), Failure> {
        let name = detach.name.as_str();
        let plan = Plan::read(&self.client, &self.namespace, name).await?;
        let delete = Cleanup::Delete { timeout: Duration::from_secs(detach.timeout), force: detach.force };
        let cleanup = if detach.delete {
            delete
        } else if detach.orphan || detach.force || plan.inventory.is_empty() {
            Cleanup::Orphan
        } else {
            ask(name, &plan.inventory, delete)?
        };
        if cleanup == delete {
            // The deletion reports the same errors, with their remedies.
            plan.losses(Arc::new(Connections)).await.iter().flatten().for_each(|loss| note!("warning: {loss}"));
        }
        let mut progress = Progress::new(name);
        let report = move |left| progress.say(&format!("deleting {}", counted(left, "object")));
        let left = plan.execute(cleanup, Arc::new(Connections), report).await.map_err(|error| match &error {
            Error::NoCredentials(_) => format!("{error}; use --orphan to stop tracking {}", describe(&plan.inventory)),
            Error::Delete(_) => format!("{error}; use --force to detach anyway, or --orphan to keep the objects"),
            Error::Timeout(_) => format!("{error}; retry, or use --force"),
            _ => error.to_string(),
        })?;
        match cleanup {
            Cleanup::Delete { .. } => {
                say!("cluster {name} detached; {} deleted", counted(plan.objects().saturating_sub(left), "object"))
            }
            Cleanup::Orphan if left > 0 => say!("cluster {name} detached; {} orphaned", counted(left, "object")),
            Cleanup::Orphan => say!("cluster {name} detached"),
        }
        Ok(())
    }
}

/// Describes the objects in a cluster and their Applications.
fn describe(held: &Inventory) -> String {
    let count: usize = held.values().map(Vec::len).sum();
    let mut owners: Vec<&str> = held.keys().map(String::as_str).take(5).collect();
    if held.len() > owners.len() {
        owners.push("…");
    }
    format!("{} of {} ({})", counted(count, "object"), counted(held.len(), "Application"), owners.join(", "))
}

/// Prompts the user. Without a terminal, it fails.
fn ask(name: &str, held: &Inventory, delete: Cleanup) -> Result<Cleanup, Failure> {
    let told = describe(held);
    let refused = || -> Failure {
        format!("cluster {name} contains {told}: use --orphan to keep them or --delete to delete them first").into()
    };
    if !std::io::stdin().is_terminal() {
        return Err(refused());
    }
    eprint!("Cluster {name} contains {told}. [o]rphan, [d]elete or [C]ancel? ");
    std::io::stderr().flush()?;
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer)?;
    match answer.trim() {
        "o" | "orphan" => Ok(Cleanup::Orphan),
        "d" | "delete" => Ok(delete),
        _ => Err(refused()),
    }
}
