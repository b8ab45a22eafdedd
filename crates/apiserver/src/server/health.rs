//! The health and version endpoints.

use super::Server;
use crate::api::request::{Query, RequestInfo};
use crate::api::response::{Response, json_value, plain};
use http::request::Parts;
use object::internal::version;
use object::{Value, map};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Returns the response if the path is one of these endpoints.
pub fn respond(server: &Server, info: &RequestInfo, parts: &Parts) -> Option<Response> {
    if info.path == "/" {
        return Some(json_value(200, &paths(server)));
    }
    let path = info.path.trim_end_matches('/');
    if path == "/version" {
        return Some(json_value(200, &version(server.facts.plain_version)));
    }
    let mut steps = path.strip_prefix('/')?.split('/');
    let page = steps.next().filter(|p| matches!(*p, "healthz" | "livez" | "readyz"))?;
    let check = Some(steps.collect::<Vec<_>>().join("/")).filter(|name| !name.is_empty());
    let query = Query::parse(parts.uri.query());
    let checks = checks(server, page);
    match check.as_deref() {
        Some(name) if is_start_up_check(page, name) => Some(plain(200, "ok")),
        Some(name) => {
            let name = if (page, name) == ("readyz", "etcd-readiness") { "etcd" } else { name };
            let check = checks.iter().find(|c| c.name == name)?;
            server.registry.metrics.checked(page, check.name, check.failure.is_none());
            Some(match &check.failure {
                None => plain(200, "ok"),
                Some(why) => plain(500, format!("internal server error: {why}\n")),
            })
        }
        None => {
            checks.iter().for_each(|check| server.registry.metrics.checked(page, check.name, check.failure.is_none()));
            Some(report(page, &checks, query.all("exclude").collect(), query.get("verbose").is_some()))
        }
    }
}

/// Returns whether kube-apiserver has a check of this name for a step of its start-up. This server completes those steps
/// before it accepts a request, so it passes them without listing them.
fn is_start_up_check(page: &str, name: &str) -> bool {
    const HOOKS: &str = "aggregator-reload-proxy-client-cert apiservice-discovery-controller apiservice-openapi-controller \
        apiservice-openapiv3-controller apiservice-registration-controller apiservice-status-local-available-controller \
        apiservice-status-remote-available-controller bootstrap-controller crd-informer-synced generic-apiserver-start-informers \
        kube-apiserver-autoregistration priority-and-fairness-config-consumer priority-and-fairness-config-producer \
        priority-and-fairness-filter rbac/bootstrap-roles scheduling/bootstrap-system-priority-classes \
        start-apiextensions-controllers start-apiextensions-informers start-apiserver-admission-initializer \
        start-cluster-authentication-info-controller start-kube-aggregator-informers start-kubernetes-service-cidr-controller \
        start-legacy-token-tracking-controller start-service-ip-repair-controllers start-system-namespaces-controller \
        storage-object-count-tracker-hook";
    match name.strip_prefix("poststarthook/") {
        Some(hook) => HOOKS.split(' ').any(|known| known == hook),
        None => name == "autoregister-completion" || (page, name) == ("readyz", "informer-sync"),
    }
}

/// Returns the paths outside the resources, as `GET /` lists them.
fn paths(server: &Server) -> Value {
    let fixed =
        ["/api", "/apis", "/healthz", "/livez", "/metrics", "/openapi/v2", "/openapi/v3", "/readyz", "/version"];
    let identity =
        server.options.tokens.accounts.iter().flat_map(|_| ["/.well-known/openid-configuration", "/openid/v1/jwks"]);
    let mut paths: BTreeSet<String> = fixed.into_iter().chain(identity).map(str::to_owned).collect();
    for page in ["healthz", "livez", "readyz"] {
        paths.extend(checks(server, page).iter().map(|check| format!("/{page}/{}", check.name)));
    }
    for group in server.catalogue().groups().filter(|group| !group.custom) {
        let root = if group.name.is_empty() { "/api".to_owned() } else { format!("/apis/{}", group.name) };
        paths.extend(group.versions.iter().map(|version| format!("{root}/{}", version.name)));
        paths.insert(root);
    }
    map! { "paths" => Vec::from_iter(paths) }.into()
}

/// Returns why a check fails.
pub(super) type Probe = Arc<dyn Fn() -> Option<String> + Send + Sync>;

/// A health check.
pub(crate) struct Check {
    /// Its name.
    pub name: &'static str,
    /// Why it fails.
    pub failure: Option<String>,
}

/// Returns the checks of an endpoint. A shutdown fails readiness, but not liveness.
pub(crate) fn checks(server: &Server, page: &str) -> Vec<Check> {
    let mut out = vec![
        Check { name: "ping", failure: None },
        Check { name: "log", failure: None },
        Check { name: "etcd", failure: server.store().trouble().map(|_| "etcd failed".to_owned()) },
    ];
    if page == "readyz" {
        // A restart frees no space, so this is not a liveness check.
        let failure = server
            .store()
            .out_of_space()
            .map(|_| "the storage is out of space; reads and deletes still work".to_owned());
        out.push(Check { name: "storage-space", failure });
        out.push(Check {
            name: "shutdown",
            failure: server.registry.shutdown.is_announced().then(|| "process is shutting down".to_owned()),
        });
        let others = server.checks.lock().clone();
        out.extend(others.into_iter().map(|(name, probe)| Check { name, failure: probe() }));
    }
    out
}

/// Returns upstream's report: `ok`, or one line per check if it is verbose or a check fails.
fn report(page: &str, checks: &[Check], mut excluded: Vec<&str>, verbose: bool) -> Response {
    let (mut text, mut healthy) = (String::new(), true);
    let given = excluded.clone();
    for check in checks {
        excluded.retain(|name| *name != check.name);
        text.push_str(&match check.failure {
            _ if given.contains(&check.name) => format!("[+]{} excluded: ok\n", check.name),
            None => format!("[+]{} ok\n", check.name),
            Some(_) => {
                healthy = false;
                format!("[-]{} failed: reason withheld\n", check.name)
            }
        });
    }
    if !excluded.is_empty() {
        excluded.sort_unstable();
        excluded.dedup();
        let names: Vec<String> = excluded.into_iter().map(object::go::quote).collect();
        text.push_str(&format!("warn: some health checks cannot be excluded: no matches for {}\n", names.join(",")));
    }
    match healthy {
        true if !verbose => plain(200, "ok"),
        true => plain(200, format!("{text}{page} check passed\n")),
        false => plain(500, format!("{text}{page} check failed\n")),
    }
}

/// Returns the Kubernetes release, with Stanchion's as its build metadata.
pub(crate) fn git_version() -> String {
    format!("{}+stanchion-{}", version::selected().release(), env!("CARGO_PKG_VERSION"))
}

/// Returns the operating system and architecture under Go's names.
pub(crate) fn platform() -> String {
    format!("{}/{}", std::env::consts::OS, architecture())
}

/// Returns `/version`. If `gitVersion` is plain, `gitCommit` names the product instead.
fn version(is_plain: bool) -> Value {
    let full = git_version();
    let (release, product) = full.split_once('+').filter(|_| is_plain).unwrap_or((&full, ""));
    let minor = version::selected().minor();
    Value::Object(map! {
        "major" => "1",
        "minor" => minor.to_string(),
        "emulationMajor" => "1",
        "emulationMinor" => minor.to_string(),
        "minCompatibilityMajor" => "1",
        "minCompatibilityMinor" => (minor - 1).to_string(),
        "gitVersion" => release,
        "gitCommit" => product,
        "gitTreeState" => "clean",
        "buildDate" => "1970-01-01T00:00:00Z",
        "goVersion" => "",
        "compiler" => "rustc",
        "platform" => platform(),
    })
}

/// Returns the architecture under Go's name.
fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::BodyExt;

    #[tokio::test]
    async fn reports_have_upstreams_words() {
        let checks = |failure| [Check { name: "ping", failure: None }, Check { name: "shutdown", failure }];
        let why = Some("process is shutting down");
        for (failure, excluded, verbose, code, wanted) in [
            (None, vec![], false, 200, "ok"),
            (None, vec![], true, 200, "[+]ping ok\n[+]shutdown ok\nreadyz check passed\n"),
            (why, vec![], false, 500, "[+]ping ok\n[-]shutdown failed: reason withheld\nreadyz check failed\n"),
            (why, vec!["shutdown"], true, 200, "[+]ping ok\n[+]shutdown excluded: ok\nreadyz check passed\n"),
            (
                None,
                vec!["x", "ping", "a"],
                true,
                200,
                "[+]ping excluded: ok\n[+]shutdown ok\nwarn: some health checks cannot be excluded: no matches for \"a\",\"x\"\nreadyz check passed\n",
            ),
        ] {
            let response = report("readyz", &checks(failure.map(str::to_owned)), excluded, verbose);
            assert_eq!(response.status(), code);
            let text = response.into_body().collect().await.unwrap().to_bytes();
            assert_eq!(String::from_utf8_lossy(&text), wanted);
        }
    }
}
