//! The `Node` authorization mode: a kubelet may read only the objects that its Pods need. The NodeRestriction admission
//! plugin limits its writes.

mod graph;
pub(crate) mod references;
mod rules;

use super::UserInfo;
use super::authorize::{Answer, Attributes, Authorizer, Decision, Evaluation, Reason, Resolved};
use super::followed::Followed;
use graph::Graph;
use object::selector::FieldTerm;
use references::Reference;
use rules::Verdict;
use std::sync::Arc;
use store::{ReadError, Store};

/// Authorizes the requests of nodes, and has no opinion on other users.
pub struct NodeAuthorizer(Followed<Graph>);

/// Returns NAME for the user `system:node:NAME` in the group `system:nodes`. It can be empty.
pub(crate) fn node_name(user: &UserInfo) -> Option<&str> {
    user.name.strip_prefix("system:node:").filter(|_| user.in_group("system:nodes"))
}

impl NodeAuthorizer {
    /// Indexes the objects of a store by the nodes that use them.
    pub async fn open(store: Arc<dyn Store>) -> Result<Self, ReadError> {
        Followed::open(store).await.map(NodeAuthorizer)
    }

    async fn decide(&self, request: Attributes<'_>, fields: &[FieldTerm]) -> Result<Decision, ReadError> {
        let Some(node) = node_name(request.user) else { return Ok(Decision::Deny(String::new())) };
        Ok(match rules::decide(node, &request, fields) {
            Verdict::Allow => Decision::Allow(Reason::NONE),
            Verdict::Deny(reason) => Decision::Deny(reason),
            Verdict::IfUsed(_) if request.name.is_empty() => Decision::Deny("No Object name found".to_owned()),
            Verdict::IfUsed(kind) => {
                self.0.refresh().await?;
                if self.0.read().is_used_by(&Reference::new(kind, request.namespace, request.name), node) {
                    Decision::Allow(Reason::NONE)
                } else {
                    Decision::Deny(format!("no relationship found between node '{node}' and this object"))
                }
            }
        })
    }
}

impl Authorizer for NodeAuthorizer {
    fn authorize<'a>(&'a self, attributes: Attributes<'a>) -> Answer<'a, Decision> {
        Box::pin(async move { self.evaluate(attributes).await.decision })
    }

    fn evaluate<'a>(&'a self, attributes: Attributes<'a>) -> Answer<'a, Evaluation> {
        self.evaluate_selection(attributes, &[])
    }

    fn evaluate_selection<'a>(&'a self, attributes: Attributes<'a>, fields: &'a [FieldTerm]) -> Answer<'a, Evaluation> {
        Box::pin(async move {
            match self.decide(attributes, fields).await {
                Ok(decision) => decision.into(),
                Err(error) => Evaluation { error: Some(error.to_string()), ..Decision::Deny(String::new()).into() },
            }
        })
    }

    fn rules<'a>(&'a self, user: &'a UserInfo, _: &'a str) -> Answer<'a, Resolved> {
        let error = node_name(user).map(|_| "node authorizer does not support user rule resolution".to_owned());
        let resolved = Resolved { rules: Vec::new(), incomplete: error.is_some(), errors: Vec::from_iter(error) };
        Box::pin(std::future::ready(resolved))
    }
}
