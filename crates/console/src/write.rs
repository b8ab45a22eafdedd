//! The operations that write to the cluster. Each is bound to the UID and the version that the user saw.

use crate::cluster::Cluster;
use crate::error::Result;
use crate::parameters::{Parameters, Target, unknown_operation};
use application::internal::operations::{RollbackRequest, Seen};
use object::Value;
use tenancy::internal::ops::{self, Reviewed, Verdict};

pub(crate) struct Write {
    target: Target,
    seen: Seen,
    action: Action,
}

enum Action {
    Rollback { to: String, reason: String },
    Resume { step: Option<String> },
    DecideHeld { approve: Vec<String>, release: Vec<String> },
    DecidePermit { verdict: Verdict, message: String, phase: String },
}

impl Write {
    pub fn parse(operation: &str, parameters: Parameters<'_>) -> Result<Write> {
        let message = || Result::Ok(parameters.optional("message")?.unwrap_or_default());
        let uids = |name| parameters.list(name, |uid| uid.as_str().map(str::to_owned));
        let decide = |verdict| {
            let phase = parameters.optional("phase")?.unwrap_or_default();
            Result::Ok(Action::DecidePermit { verdict, message: message()?, phase })
        };
        let action = match operation {
            "rollback" => Action::Rollback { to: parameters.required("to")?, reason: message()? },
            "resume" => Action::Resume { step: parameters.optional("step")? },
            "decide-held" => Action::DecideHeld { approve: uids("approve")?, release: uids("release")? },
            "approve-permit" => decide(Verdict::Approve)?,
            "deny-permit" => decide(Verdict::Deny)?,
            "expire-permit" => decide(Verdict::Expire)?,
            _ => return Err(unknown_operation(operation)),
        };
        let seen = parameters.nested("seen")?;
        let seen = Seen {
            uid: seen.required("uid")?,
            resource_version: seen.required("resourceVersion")?,
            digest: seen.optional("digest")?.unwrap_or_default(),
        };
        Ok(Write { target: parameters.target()?, seen, action })
    }

    pub async fn execute(self, cluster: &Cluster) -> Result<Value> {
        let Write { target: Target { namespace, name }, seen, action } = self;
        let applications = &cluster.applications;
        Ok(match action {
            Action::Rollback { to, reason } => {
                let request = RollbackRequest { to: Some(&to), reason: &reason, seen: Some(&seen), holds: false };
                applications.rollback(&namespace, &name, request).await?
            }
            Action::Resume { step } => applications.resume(&namespace, &name, step.as_deref(), Some(&seen)).await?,
            Action::DecideHeld { approve, release } => {
                applications.decide_held(&namespace, &name, &approve, &release, Some(&seen)).await?
            }
            Action::DecidePermit { verdict, message, phase } => {
                let permit =
                    Reviewed { namespace, name, uid: seen.uid, resource_version: seen.resource_version, phase };
                ops::decide(&cluster.client, &permit, verdict, &message).await?.to_value()
            }
        })
    }
}
