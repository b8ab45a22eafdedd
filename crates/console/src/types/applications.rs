//! Declares Applications, their revisions and their Pods.

use super::{Hunk, Json, ObjectKey, Part, Permission, Seen};

declare! {
    enum Health { Healthy, NotVisible, Progressing, Unknown, Missing, Unhealthy }
    struct ApplicationSummary {
        namespace: String,
        name: String,
        uid: String,
        phase: String,
        health: Health,
        healthy_components: f64,
        components: f64,
        clusters: Vec<String>,
        revision: String,
        publish_version: String,
        message: String,
        suspended: bool,
        held: f64,
        created: String,
    }
    struct ApplicationPermissions { resume: Permission, edit: Permission }
    struct Step { name: String, r#type: String, phase: String, message: String, can_resume: bool, sub_steps: Vec<Step> }
    struct Workflow { phase: String, message: String, can_resume: bool, started: String, steps: Vec<Step> }
    struct PodStatus {
        key: ObjectKey,
        health: Health,
        phase: String,
        reason: String,
        message: String,
        ready: String,
        restarts: f64,
    }
    struct ObjectStatus {
        key: ObjectKey,
        health: Health,
        reason: String,
        message: String,
        outdated: bool,
        drifted: bool,
        pods: Vec<PodStatus>,
        pods_omitted: f64,
        pods_message: String,
    }
    struct TraitStatus { r#type: String, health: Health, message: String }
    struct ComponentStatus {
        name: String,
        r#type: String,
        health: Health,
        message: String,
        traits: Vec<TraitStatus>,
        objects: Vec<ObjectStatus>,
    }
    struct ClusterStatus {
        name: String,
        health: Health,
        message: String,
        visible: bool,
        components: Vec<ComponentStatus>,
    }
    struct HeldObject { object: ObjectKey, uid: String, reason: String, message: String, decision: String }
    struct Drift { object: ObjectKey, field: String, desired: Json, live: Json, manager: String, time: String }
    struct Correction { object: ObjectKey, fields: Vec<String>, managers: Vec<String>, time: String, count: f64 }
    struct ApplicationStatus {
        seen: Seen,
        summary: ApplicationSummary,
        workflow: Option<Workflow>,
        clusters: Vec<ClusterStatus>,
        drift: Vec<Drift>,
        corrections: Vec<Correction>,
        held: Vec<HeldObject>,
        held_omitted: f64,
        warnings: Vec<String>,
    }
    struct PodEvent { r#type: String, reason: String, message: String, count: f64, time: String }
    struct ContainerLog { container: String, previous: bool, lines: Part<String> }
    struct PodDetails { events: Part<PodEvent>, logs: Vec<ContainerLog> }
    struct RevisionComponent { name: String }
    struct Revision {
        name: String,
        publish_version: String,
        created: String,
        succeeded: bool,
        workflow: String,
        current: bool,
        components: Vec<RevisionComponent>,
        error: String,
    }
    struct Rollback { time: String, user: String, reason: String, from: String, to: String }
    struct Rollout { revision: String, started: String, cause: String, requested_by: String, outcome: String, message: String }
    struct RevisionHistory { current: String, revisions: Vec<Revision>, rollouts: Vec<Rollout>, rollbacks: Vec<Rollback> }
    struct ReleaseRevision {
        number: f64,
        created: String,
        status: String,
        chart: String,
        chart_version: String,
        app_version: String,
        description: String,
    }
    struct Release { cluster: String, namespace: String, name: String, revisions: Part<ReleaseRevision> }
    struct Change { object: ObjectKey, action: String, reason: String, message: String, diff: Vec<Hunk> }
    struct Comparison {
        from: String,
        to: String,
        spec: Vec<Hunk>,
        objects: Vec<Change>,
        unchanged: f64,
        warnings: Vec<String>,
    }
    struct RollbackPreview {
        seen: Seen,
        from: String,
        to: String,
        spec: Vec<Hunk>,
        changes: Vec<Change>,
        uncertain: bool,
        warnings: Vec<String>,
        rival: String,
    }
}
