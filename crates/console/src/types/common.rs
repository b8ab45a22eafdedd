//! Declares the types that several screens share.

declare! {
    struct Failure { code: u16, message: String }
    struct ClusterInfo { name: String, namespace: String, fallback_namespace: String }
    struct Session { cluster: Option<ClusterInfo>, has_trace: bool, read_only: bool }
    struct ObjectKey {
        #[cfg_attr(test, ts(optional))]
        cluster: Option<String>,
        api_version: String,
        kind: String,
        namespace: String,
        name: String,
    }
    struct Seen {
        uid: String,
        resource_version: String,
        #[cfg_attr(test, ts(optional))]
        digest: Option<String>,
    }
    struct Permission { allowed: bool, reason: Option<String> }
    enum DiffOp { Context, Add, Remove }
    struct DiffLine { op: DiffOp, text: String, old: Option<f64>, new: Option<f64> }
    struct Hunk { lines: Vec<DiffLine> }
    struct FieldManager { id: String, name: String, operation: String, subresource: String, time: Option<String> }
    struct OwnedLine { text: String, managers: Vec<String> }
    struct Ownership { managers: Vec<FieldManager>, lines: Vec<OwnedLine> }
}
