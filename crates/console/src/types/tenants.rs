//! Declares tenants, quotas and permits.

use super::{Hunk, Json, ObjectKey, Part, Permission};

declare! {
    struct Amount { used: Option<String>, hard: String, used_number: Option<f64>, hard_number: f64 }
    struct QuotaResource { name: String, namespace: Amount, tenant: Option<Amount> }
    struct Quota { name: String, shared: bool, resources: Vec<QuotaResource> }
    struct UsageTenant { name: Option<String> }
    struct Usage { tenant: UsageTenant, quotas: Part<Quota>, custom_quotas: Part<Quota> }
    struct TenantEntry { name: String, owned: bool, progress: Option<Progress>, namespaces: Vec<String> }
    struct TenantDirectory { listed: bool, tenants: Vec<TenantEntry> }
    enum ProgressState { Ready, Waiting, NotReady }
    struct Progress { state: ProgressState, message: String }
    struct TenantDetails { object: ObjectKey, owners: Vec<String>, settings: String, progress: Progress }
    struct TenantPart { reason: Option<String>, details: Option<TenantDetails> }
    struct PoolResource { name: String, amount: Amount }
    struct Pool { object: ObjectKey, resources: Vec<PoolResource>, progress: Progress }
    struct Claim { object: ObjectKey, pool: String, amounts: Vec<String>, progress: Progress }
    struct Replication { object: ObjectKey, size: f64, progress: Progress }
    struct TenantNamespace {
        object: ObjectKey,
        state: String,
        usage: Usage,
        rules: Part<String>,
        claims: Part<Claim>,
        replications: Part<Replication>,
    }
    struct TenantOverview {
        tenant: TenantPart,
        namespace_count: f64,
        page_size: f64,
        namespaces: Vec<TenantNamespace>,
        pools: Part<Pool>,
        replications: Part<Replication>,
    }
    struct Requester { name: String }
    struct PermitSummary {
        namespace: String,
        name: String,
        uid: String,
        phase: String,
        template: ObjectKey,
        requester: Requester,
        reason: String,
        duration: Option<String>,
        created: String,
        start: Option<String>,
        end: Option<String>,
        problem: Option<String>,
    }
    struct Approver { kind: String, name: String }
    struct Approvals { approvers: Vec<Approver>, conditions: Vec<String> }
    struct PermitParameter { name: String, value: Json }
    struct PermitTransition { phase: String, time: String, actor: String, message: String }
    struct PermitPolicy { orphaned: bool, forced: bool, condition: Option<String> }
    struct PermitObject { object: ObjectKey, effect: String, notes: Vec<String>, diff: Vec<Hunk>, policy: PermitPolicy }
    struct PermitActions { approve: Permission, deny: Permission, expire: Permission }
    struct Review {
        uid: String,
        resource_version: String,
        permit: PermitSummary,
        runs_as: Option<String>,
        approvals: Approvals,
        parameters: Vec<PermitParameter>,
        history: Vec<PermitTransition>,
        objects: Vec<PermitObject>,
        actions: PermitActions,
    }
}
