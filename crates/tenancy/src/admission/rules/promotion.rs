//! Only owners promote ServiceAccounts, and only where promotion is enabled.

use super::{Check, Write, deny};
use crate::api::labels::{PROMOTE, PROMOTE_OWNER};
use crate::tenant::owners::{is_administrator, is_owner};
use object::Value;

pub(super) fn validate(write: &Write<'_>, account: &Value) -> Check {
    let Write { shared, request, tenant, .. } = *write;
    for (label, promotion) in [(PROMOTE, "promotion"), (PROMOTE_OWNER, "owner promotion")] {
        let message = if account.label(label).is_none() {
            continue;
        } else if !shared.configuration().allow_service_account_promotion {
            format!("service account {promotion} is disabled. Contact your system administrators")
        } else if label == PROMOTE_OWNER && !tenant.spec.permissions.allow_owner_promotion {
            format!("service account {promotion} is disabled for this tenant. Contact your system administrators")
        } else if shared.is_controller(request.user)
            || is_administrator(shared, request)
            || is_owner(shared, tenant, request)
        {
            continue;
        } else {
            format!("{} not allowed to promote serviceaccount to tenant owner", request.user)
        };
        return deny("PromotionDenied", message);
    }
    Ok(())
}
