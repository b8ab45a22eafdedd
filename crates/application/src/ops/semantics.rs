//! Finds the Applications of a cluster that `--semantics 0.5` would change.

use client::{Client, ListParams};
use object::Value;

use super::{Error, dry_run, namespaced};
use crate::api::kinds::APPLICATIONS;
use crate::api::semantics::{ANNOTATION, Semantics};
use crate::definition::catalog::Catalogue;
use crate::version::preview::AnyCluster;

/// The result of comparing an Application under both semantics.
#[derive(Debug)]
pub struct Comparison {
    /// The live Application.
    pub object: Value,
    /// What would change.
    pub differences: Vec<String>,
    /// The parts that could not be compared, with the reasons.
    pub unchecked: Vec<String>,
}

/// Compares the Applications of a namespace, or of all namespaces if it is empty. Omits those that would not change.
///
/// # Errors
///
/// The Applications or their definitions cannot be listed.
pub async fn compare(client: &Client, namespace: &str) -> Result<Vec<Comparison>, Error> {
    let mut applications = match client.api(&APPLICATIONS).list(namespace, &ListParams::default()).await {
        Err(error) if error.is_unserved() => Vec::new(),
        listed => listed?.items,
    };
    applications.retain(inherits_0_2);
    let mut comparisons = Vec::new();
    for group in applications.chunk_by(|a, b| a.namespace() == b.namespace()) {
        let Some(first) = group.first() else { continue };
        let (catalogue, caveat) = namespaced::catalogue(client, first.namespace(), &[]).await?;
        for application in group {
            let mut comparison =
                Comparison { object: application.clone(), differences: Vec::new(), unchecked: Vec::new() };
            if let Err(error) = comparison.render(&catalogue).await {
                comparison.unchecked.push(error.to_string());
            }
            comparison.unchecked.extend(caveat.clone());
            if !comparison.differences.is_empty() || !comparison.unchecked.is_empty() {
                comparisons.push(comparison);
            }
        }
    }
    Ok(comparisons)
}

/// Returns whether an Application has the meaning of 0.2 only because that is the manager's default.
fn inherits_0_2(application: &Value) -> bool {
    application.annotation(ANNOTATION).is_none() && matches!(Semantics::select(application), Ok(Semantics::V0_2))
}

impl Comparison {
    async fn render(&mut self, catalogue: &Catalogue) -> Result<(), Error> {
        let mut application = self.object.clone();
        application.set_at(&["metadata", "annotations", ANNOTATION], Semantics::V0_3.name().into());
        let version = dry_run::resolve(catalogue, &application).await?;
        self.differences = version.meaning_differences();
        let preview = version.preview(&dry_run::first_context(&version), &AnyCluster)?;
        self.unchecked = preview.omissions.into_iter().map(|omission| omission.message).collect();
        Ok(())
    }
}
