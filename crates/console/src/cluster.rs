//! The cluster that the console shows.

use crate::backoff::Backoff;
use crate::error::Result;
use application::internal::operations::Applications;
use client::{Client, Resource};
use object::{Value, map};
use std::sync::Arc;

const SELF_SUBJECT_REVIEWS: Resource =
    Resource::known("authentication.k8s.io", "v1", "selfsubjectreviews", "SelfSubjectReview", false);

/// A cluster, accessed with the caller's credentials.
#[derive(Clone)]
pub struct Cluster {
    /// The client.
    pub client: Client,
    /// The operations on Applications, with the same client.
    pub applications: Applications,
    /// The cluster's name in the kubeconfig.
    pub name: String,
    /// The namespace that the page shows first; empty for all.
    pub namespace: String,
    /// The namespace that the page shows to a user who cannot list across namespaces.
    pub fallback_namespace: String,
}

impl Cluster {
    /// Returns the cluster with a client that observes a backoff.
    pub(crate) fn with_backoff(self, backoff: Arc<Backoff>) -> Cluster {
        let client = self.client.wrap_transport(|inner| backoff.wrap(inner));
        Cluster { applications: self.applications.with_client(client.clone()), client, ..self }
    }

    pub(crate) fn to_value(&self) -> Value {
        let Cluster { name, namespace, fallback_namespace, .. } = self.clone();
        map! { "name" => name, "namespace" => namespace, "fallbackNamespace" => fallback_namespace }.into()
    }

    /// Returns the name that the cluster knows the caller by, and records in approvals.
    pub(crate) async fn user(&self) -> Result<Value> {
        let review = map! { "apiVersion" => SELF_SUBJECT_REVIEWS.api_version(), "kind" => "SelfSubjectReview" };
        let review = self.client.api(&SELF_SUBJECT_REVIEWS).create("", &review.into()).await?;
        Ok(review.str_at(&["status", "userInfo", "username"]).into())
    }
}
