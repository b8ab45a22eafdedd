//! Declares the timeline and the report of a trace.

declare! {
    struct TraceClient {
        agent: String,
        user: String,
        #[cfg_attr(test, ts(optional))]
        field_manager: Option<String>,
        #[cfg_attr(test, ts(optional))]
        builtin: Option<bool>,
    }
    struct TraceObject { group: String, resource: String, namespace: String, name: String }
    struct TimelineAdditions {
        lanes: Vec<TraceClient>,
        objects: Vec<TraceObject>,
        marks: Vec<(f64, f64, f64, String, Option<f64>)>,
    }
    struct FieldChange {
        path: String,
        #[cfg_attr(test, ts(optional))]
        old: Option<String>,
        #[cfg_attr(test, ts(optional))]
        new: Option<String>,
    }
    struct Remarks {
        #[cfg_attr(test, ts(optional))]
        pruned: Option<Vec<String>>,
        #[cfg_attr(test, ts(optional))]
        ignored: Option<Vec<FieldChange>>,
        #[cfg_attr(test, ts(optional))]
        warnings: Option<Vec<String>>,
        #[cfg_attr(test, ts(optional))]
        truncated: Option<bool>,
    }
    struct TraceWrite {
        verb: String,
        subresource: String,
        field_manager: String,
        impersonator: String,
        code: u16,
        message: String,
        fault: Option<String>,
        changes: Vec<FieldChange>,
        omitted: f64,
        #[cfg_attr(test, ts(optional))]
        remarks: Option<Remarks>,
    }
    struct Unresolved {
        kind: String,
        subject: String,
        client: Option<TraceClient>,
        objects: Vec<TraceObject>,
        details: Vec<String>,
        advice: String,
    }
    struct AffectedObject { group: String, resource: String, namespace: String, name: String, count: f64 }
    struct Finding {
        kind: String,
        clients: Vec<TraceClient>,
        fields: Vec<String>,
        objects: Vec<AffectedObject>,
        advice: String,
    }
    struct BusyObject {
        group: String,
        resource: String,
        namespace: String,
        name: String,
        client: TraceClient,
        writes: f64,
        seconds: f64,
    }
    struct TraceReport {
        dropped: f64,
        unresolved: Vec<Unresolved>,
        findings: Vec<Finding>,
        busy_objects: Vec<BusyObject>,
    }
}
