//! The registry of provider functions. The `vela/` packages that templates import are generated from it.

use super::Role;

/// A provider function, grouped by what executing it requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Function {
    /// Needs only its arguments.
    Pure(Pure),
    /// Needs a cluster or the network.
    Io(Io),
    /// Needs the state of the running workflow.
    Flow(Flow),
    /// Is rejected with this message.
    Unsupported(&'static str),
}

/// Functions without side effects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pure {
    Base64Decode,
    Base64Encode,
    ConvertString,
    DateToTimestamp,
    PatchObject,
    StrategyUnify,
    TimestampToDate,
}

/// Functions that use a cluster or the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Io {
    Apply,
    ApplyAll,
    Delete,
    List,
    Patch,
    Read,
    ResourceApply,
    ResourceGet,
    ResourceList,
    ResourcePatch,
    ClusterVersion,
    ListClusters,
    CreateConfig,
    DeleteConfig,
    ListConfig,
    ReadConfig,
    AppliedResources,
    CollectPods,
    CollectServices,
    Endpoints,
    Events,
    Resources,
    Helm,
    Http,
    Log,
}

/// Functions that read or control the running workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flow {
    Break,
    Fail,
    Message,
    Restart,
    Suspend,
    Variable,
    Wait,
    Email,
    PromCheck,
    Delivery(Delivery),
}

/// Functions that load, render or apply the Application's components.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    ApplyComponent,
    RenderComponent,
    Components,
    ComponentsInOrder,
    Policies,
    Deploy,
    DeployEnvironment,
    Placements,
}

/// A function's name in its package, its `#do` value, its implementation, and the schema of its arguments.
type Row = (&'static str, &'static str, Function, &'static str);

/// An import path, its functions, and further declarations in CUE.
type Package = (&'static str, &'static [Row], &'static str);

use Function::{Flow as F, Io as I, Pure as P, Unsupported};

const fn delivery(function: Delivery) -> Function {
    F(Flow::Delivery(function))
}

const TERRAFORM: Function = Unsupported("Terraform is not supported");
const HELM_IN_STEP: Function = Unsupported("only a component or a trait can install a Helm chart");

const ANY: &str = "{...}";
const MESSAGE: &str = "{message?: string}";
const OBJECT: &str = r#"{cluster: *"" | string, value: {...}, patch?: {...}}"#;
const RESOURCE: &str = r#"{cluster: *"" | string, resource: {...}, options?: {...}, patch?: {...}}"#;
const SELECTION: &str = r#"{cluster: *"" | string, resource?: {...}, value?: {...},
    filter?: {namespace?: string, matchingLabels?: {...}}}"#;
const REQUEST: &str = r#"{method: *"GET" | string, url: string, tls_config?: {secret: string, namespace?: string},
    request?: {timeout?: string, body?: string, header?: {[string]: string}, ...}}"#;
const COMPONENT: &str = r#"{value: {...}, patch?: {...}, cluster: *"" | string, namespace: *"" | string,
    env: *"" | string, waitHealthy: *true | bool}"#;
const APP: &str = "{app: {name: string, namespace: string, filter?: {...}, ...}}";
const NAMED: &str = "{name: string, namespace: string}";
const PATCH: &str = "{value: {...}, patch: {...}}";

#[rustfmt::skip]
const QUERY: &[Row] = &[
    ("ListResourcesInApp", "listResourcesInApp", I(Io::Resources), APP),
    ("ListAppliedResources", "listAppliedResources", I(Io::AppliedResources), APP),
    ("CollectPods", "collectPods", I(Io::CollectPods), APP),
    ("CollectServices", "collectServices", I(Io::CollectServices), APP),
    ("CollectServiceEndpoints", "collectServiceEndpoints", I(Io::Endpoints), APP),
    ("SearchEvents", "searchEvents", I(Io::Events), OBJECT),
    ("CollectLogsInPod", "collectLogsInPod", Unsupported("reading container logs is not supported"), ANY),
    ("GetApplicationTree", "applicationTree", Unsupported("resource trees are not supported"), ANY),
];

#[rustfmt::skip]
const STEP: &[Package] = &[
    ("vela/builtin", &[
        ("ConditionalWait", "wait", F(Flow::Wait), "{continue: *false | bool, message?: string}"),
        ("Suspend", "suspend", F(Flow::Suspend), "{duration?: string, message?: string}"),
        ("Break", "break", F(Flow::Break), MESSAGE),
        ("Fail", "fail", F(Flow::Fail), MESSAGE),
        ("Message", "message", F(Flow::Message), MESSAGE),
        ("DoVar", "var", F(Flow::Variable), r#"{method: *"Get" | "Put", path: string, value?: _}"#),
        ("Restart", "restart", F(Flow::Restart), "{at?: string, after?: string, every?: string}"),
    ], "#Steps: {...}"),
    ("vela/kube", &[
        ("Apply", "apply", I(Io::Apply), OBJECT),
        ("ApplyInParallel", "apply-in-parallel", I(Io::ApplyAll), r#"{cluster: *"" | string, value: [...{...}]}"#),
        ("Patch", "patch", I(Io::Patch), OBJECT),
        ("Read", "read", I(Io::Read), OBJECT),
        ("List", "list", I(Io::List), SELECTION),
        ("Delete", "delete", I(Io::Delete), SELECTION),
    ], ""),
    ("vela/http", &[("HTTPDo", "do", I(Io::Http), REQUEST)], r#"
        #HTTPGet: #HTTPDo & {$params: method: "GET"}
        #HTTPPost: #HTTPDo & {$params: method: "POST"}
        #HTTPPut: #HTTPDo & {$params: method: "PUT"}
        #HTTPDelete: #HTTPDo & {$params: method: "DELETE"}"#),
    ("vela/util", &[
        ("ConvertString", "string", P(Pure::ConvertString), "{bt: bytes}"),
        ("PatchK8sObject", "patch-k8s-object", P(Pure::PatchObject), PATCH),
        ("Log", "log", I(Io::Log), "{data?: _, level: *3 | int, source?: {...}}"),
    ], ""),
    ("vela/time", &[
        ("DateToTimestamp", "timestamp", P(Pure::DateToTimestamp), r#"{date: string, layout: *"" | string}"#),
        ("TimestampToDate", "date", P(Pure::TimestampToDate), r#"{timestamp: int, layout: *"" | string}"#),
    ], ""),
    ("vela/config", &[
        ("CreateConfig", "create-config", I(Io::CreateConfig),
            "{name: string, namespace: string, template?: string, config: {...}}"),
        ("DeleteConfig", "delete-config", I(Io::DeleteConfig), NAMED),
        ("ReadConfig", "read-config", I(Io::ReadConfig), NAMED),
        ("ListConfig", "list-config", I(Io::ListConfig), "{template: string, namespace: string}"),
    ], ""),
    ("vela/email", &[("SendEmail", "send", F(Flow::Email), "{to: [...string], content: {subject: string, body: string},
        from: {address: string, alias?: string, password: string, host: string, port: int}}")], ""),
    ("vela/metrics", &[("PromCheck", "promCheck", F(Flow::PromCheck), r#"{query: string, condition: string,
        metricEndpoint: *"http://prometheus-server.o11y-system.svc:9090" | string,
        duration: *"5m" | string, failDuration: *"2m" | string}"#)], ""),
    ("vela/multicluster", &[
        ("ListClusters", "list-clusters", I(Io::ListClusters), "{}"),
        ("GetPlacementsFromTopologyPolicies", "get-placements-from-topology-policies", delivery(Delivery::Placements),
            "{policies: [...string]}"),
        ("Deploy", "deploy", delivery(Delivery::Deploy),
            "{policies: [...string], parallelism?: int, ignoreTerraformComponent?: bool, inlinePolicies?: [...{...}]}"),
        ("ApplyEnvBindApp", "deploy-environment", delivery(Delivery::DeployEnvironment), "{env: string, policy?: string, ...}"),
    ], ""),
    ("vela/oam", &[
        ("ApplyComponent", "component-apply", delivery(Delivery::ApplyComponent), COMPONENT),
        ("RenderComponent", "component-render", delivery(Delivery::RenderComponent), COMPONENT),
        // KubeVela spells these two names this way.
        ("LoadComponets", "load", delivery(Delivery::Components), "{app?: string}"),
        ("LoadComponetsInOrder", "load-comps-in-order", delivery(Delivery::ComponentsInOrder), "{app?: string}"),
        ("LoadPolicies", "load-policies", delivery(Delivery::Policies), "{app?: string}"),
    ], r#"
        #ApplyApplicationInParallel: {
            load: #LoadComponetsInOrder
            components: [for item in load.$returns.value {#ApplyComponent & {$params: {value: item, waitHealthy: false}}}]
        }"#),
    ("vela/query", QUERY, ""),
    ("vela/terraform", &[
        ("LoadTerraformComponents", "load-terraform-components", TERRAFORM, ANY),
        ("GetConnectionStatus", "get-connection-status", TERRAFORM, ANY),
        ("DeployCloudResource", "deploy-cloud-resource", TERRAFORM, ANY),
        ("ShareCloudResource", "share-cloud-resource", TERRAFORM, ANY),
    ], ""),
    ("vela/helm", &[("Render", "render", HELM_IN_STEP, ANY)], ""),
    ("vela/op", &[], include_str!("op.cue")),
    ("vela/ql", &[], ""),
];

#[rustfmt::skip]
const RESOURCES: &[Package] = &[
    ("vela/kube", &[
        ("Apply", "apply", I(Io::ResourceApply), RESOURCE),
        ("Get", "get", I(Io::ResourceGet), RESOURCE),
        ("List", "list", I(Io::ResourceList), SELECTION),
        ("Patch", "patch", I(Io::ResourcePatch), RESOURCE),
    ], ""),
    ("vela/http", &[("Do", "do", I(Io::Http), REQUEST)], r#"
        #Get: #Do & {$params: method: "GET"}
        #Post: #Do & {$params: method: "POST"}
        #Put: #Do & {$params: method: "PUT"}
        #Patch: #Do & {$params: method: "PATCH"}
        #Delete: #Do & {$params: method: "DELETE"}"#),
    ("vela/base64", &[
        ("Encode", "encode", P(Pure::Base64Encode), "string"),
        ("Decode", "decode", P(Pure::Base64Decode), "string"),
    ], ""),
    ("vela/cue", &[("StrategyUnify", "strategyUnify", P(Pure::StrategyUnify), PATCH)], ""),
    ("vela/config", &[
        ("ImageRegistry", "image-registry", Unsupported("validating image registries is not supported"), ANY),
        ("HelmRepository", "helm-repository", Unsupported("validating Helm repositories is not supported"), ANY),
    ], ""),
    ("vela/helm", &[("Render", "render", I(Io::Helm), ANY)], ""),
];

/// Returns the import paths that are available in a role.
pub fn packages(role: Role) -> impl Iterator<Item = &'static str> {
    table(role).iter().map(|(path, ..)| *path)
}

/// Returns whether a provider has its arguments and results in the call itself, not in `$params` and `$returns`.
pub fn is_legacy(provider: &str) -> bool {
    matches!(provider, "op" | "ql")
}

/// Returns the function that `#provider` and `#do` name.
pub fn find(role: Role, provider: &str, action: &str) -> Option<Function> {
    rows(role, provider).find(|(_, known, ..)| *known == action).map(|(_, _, function, _)| *function)
}

/// Returns the CUE source of a package.
pub fn package_source(role: Role, path: &str) -> String {
    let provider = path.trim_start_matches("vela/");
    let label = if is_legacy(provider) { "" } else { "$params: " };
    let functions = rows(role, provider).map(|(name, action, _, arguments)| {
        format!("#{name}: {{#provider: {provider:?}, #do: {action:?}, {label}{arguments}, ...}}\n")
    });
    let declarations = table(role).iter().filter(|(known, ..)| *known == path).map(|(.., source)| (*source).to_owned());
    functions.chain(declarations).collect()
}

fn table(role: Role) -> &'static [Package] {
    match role {
        Role::Resource => RESOURCES,
        Role::Step => STEP,
        Role::Plain => &[],
    }
}

/// The legacy packages offer the functions of all the others.
fn rows(role: Role, provider: &str) -> impl Iterator<Item = &'static Row> {
    let offers = move |path: &str| is_legacy(provider) || path.strip_prefix("vela/") == Some(provider);
    table(role).iter().filter(move |(path, ..)| offers(path)).flat_map(|(_, rows, _)| *rows)
}

#[cfg(test)]
mod tests {
    use super::super::Template;
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_package_compiles() {
        for role in [Role::Resource, Role::Step] {
            for path in packages(role) {
                assert_eq!(
                    Template::compile(path, &package_source(role, path), Role::Plain).err().map(String::from),
                    None
                );
            }
        }
    }

    #[test]
    fn actions_are_unique_in_the_legacy_package() {
        let actions: BTreeSet<&str> = rows(Role::Step, "op").map(|row| row.1).collect();
        assert_eq!(actions.len(), rows(Role::Step, "op").count());
    }
}
