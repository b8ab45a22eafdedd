//! Races that need control over a replica's connection. Admission alternates between the leader and a replica whose
//! watches lag.

use apiserver::Server;
use apiserver::admission::{Admission, Attributes, Chain, Step};
use bytes::Bytes;
use client::resources::CONFIG_MAPS;
use client::{Client, DeleteParams, Error, Response, Transport};
use futures_util::StreamExt;
use futures_util::future::join_all;
use manager::admission::review;
use object::{Value, yaml};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tenancy::api::{GLOBAL_QUOTAS, GLOBAL_TENANT_RESOURCES};
use test_kit::{Request, intercept};
use tokio::task::JoinSet;

/// Sends each request to the next replica.
struct Balancer([Chain; 2], AtomicUsize);

impl Admission for Balancer {
    fn validate<'a>(
        &'a self,
        server: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        let turn = if attributes.user.name == "alice" { self.1.fetch_add(1, Ordering::SeqCst) } else { 0 };
        self.0[turn % 2].validate(server, attributes, object, warnings)
    }

    fn concerns(&self, _: &apiserver::catalogue::Resource) -> bool {
        true
    }
}

/// A connection whose watches never deliver an event if their URI contains `pattern`.
async fn stalling(pattern: &str, inner: Arc<dyn Transport>, request: Request) -> Result<Response, Error> {
    let uri = request.uri().to_string();
    let response = inner.send(request).await?;
    let is_stalled = uri.contains(pattern) && uri.contains("watch=");
    Ok(if is_stalled { response.map(|_| futures_util::stream::pending().boxed()) } else { response })
}

/// A connection on which a replication is deleted just before its finalizer is added.
async fn preempted(inner: Arc<dyn Transport>, request: Request) -> Result<Response, Error> {
    let path = request.uri().path();
    if request.method() == "PATCH" && path.ends_with("/globaltenantresources/brief") {
        inner.send(http::Request::delete(path).body(Bytes::new()).unwrap()).await?;
    }
    inner.send(request).await
}

/// Returns an administrator's client, and the leader's task. The tenant has the namespaces `a0` and `a1`.
async fn start() -> (Client, JoinSet<()>) {
    let replicas = [manager::Admission::default(), manager::Admission::default()];
    let admission = Arc::new(Balancer(replicas.each_ref().map(crate::common::managed), AtomicUsize::new(0)));
    let server = test_kit::server(apiserver::Options { admission, ..apiserver::Options::default() }).await;
    let client = |name: &str| test_kit::superuser(&server, name);
    let (admin, own) = (client("alice"), client(&manager::Options::default().user));
    manager::kinds::install(&own).await.unwrap();
    let [leader, follower] =
        replicas.map(|admission| manager::Options { admission, install: false, ..Default::default() });
    let lagging = intercept(&own, |inner, request| stalling("/ingresses?", inner, request));
    manager::Manager::open(lagging, follower).await.unwrap();
    let mut tasks = JoinSet::new();
    tasks.spawn(manager::Manager::open(intercept(&own, preempted), leader).await.unwrap().run());
    let tenant = "{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {name: a}, spec: {
        ingressOptions: {hostnameCollisionScope: Cluster}, rules: [{quota: [{name: q, hard: {configmaps: 5}}]}]}}";
    create(&admin, tenant.to_owned()).await.unwrap();
    for name in ["a0", "a1"] {
        let metadata = format!("{{name: {name}, labels: {{capsule.clastix.io/tenant: a}}}}");
        create(&admin, format!("{{apiVersion: v1, kind: Namespace, metadata: {metadata}}}")).await.unwrap();
    }
    let is_measured = |quota: Value| quota.at(&["status", "namespaceCount"]) == Some(&Value::Int(2));
    until(async || admin.api(&GLOBAL_QUOTAS).get("", "a-q").await.is_ok_and(is_measured)).await;
    (admin, tasks)
}

async fn create(client: &Client, text: String) -> client::Result<Value> {
    let object = yaml::parse(text.as_bytes()).unwrap();
    let field = |key| object.str_at(&[key]).unwrap();
    let resource = client.resource_of(field("apiVersion"), field("kind")).await?.unwrap();
    client.api(&resource).create(object.namespace(), &object).await
}

async fn until(condition: impl AsyncFn() -> bool) {
    test_kit::until("the condition holds", condition).await;
}

#[tokio::test(start_paused = true)]
async fn a_quota_holds_across_replicas() {
    let (admin, _leader) = start().await;
    let map =
        |i: usize| format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c{i}, namespace: a{}}}}}", i % 2);
    let created: Vec<Value> = join_all((0..16).map(|i| create(&admin, map(i)))).await.into_iter().flatten().collect();
    assert_eq!(created.len(), 5);
    let (namespace, name) = (created[0].namespace(), created[0].name());
    admin.api(&CONFIG_MAPS).delete(namespace, name, &DeleteParams::default()).await.unwrap();
    until(async || create(&admin, map(16)).await.is_ok()).await;
    for i in [17, 18] {
        assert!(create(&admin, map(i)).await.unwrap_err().to_string().contains("current=5"));
    }
}

#[tokio::test(start_paused = true)]
async fn custom_quotas_hold_across_replicas() {
    let (admin, _leader) = start().await;
    for (kind, metadata, limit) in
        [("CustomQuota", "{name: q, namespace: a0}", 10), ("GlobalCustomQuota", "{name: q}", 30)]
    {
        let spec = format!("{{limit: {limit}, sources: [{{kind: Secret, op: count}}]}}");
        let quota =
            format!("{{apiVersion: capsule.clastix.io/v1beta2, kind: {kind}, metadata: {metadata}, spec: {spec}}}");
        let namespace = create(&admin, quota).await.unwrap().namespace().to_owned();
        let resource = admin.resource_of("capsule.clastix.io/v1beta2", kind).await.unwrap().unwrap();
        until(async || manager::status::is_ready(&admin.api(&resource).get(&namespace, "q").await.unwrap())).await;
    }
    let secret =
        |i: usize| format!("{{apiVersion: v1, kind: Secret, metadata: {{name: s{i}, namespace: a{}}}}}", i / 2 % 2);
    let created: Vec<Value> =
        join_all((0..200).map(|i| create(&admin, secret(i)))).await.into_iter().flatten().collect();
    assert_eq!(created.len(), 30);
    assert!(created.iter().filter(|secret| secret.namespace() == "a0").count() <= 10);
}

#[tokio::test(start_paused = true)]
async fn a_replica_with_a_stale_cache_finds_a_hostname_whose_reservation_was_dropped() {
    let (admin, _leader) = start().await;
    let ingress = |name: String, host: usize| {
        let paths = "[{path: /, pathType: Prefix, backend: {service: {name: s, port: {number: 80}}}}]";
        let spec = format!("{{rules: [{{host: h{host}.example, http: {{paths: {paths}}}}}]}}");
        format!(
            "{{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {{name: {name}, namespace: a0}}, spec: {spec}}}"
        )
    };
    for host in 0..8 {
        create(&admin, ingress(format!("first{host}"), host)).await.unwrap();
    }
    for attempt in 0..16 {
        let error = create(&admin, ingress(format!("second{attempt}"), attempt / 2)).await.unwrap_err();
        assert!(error.to_string().contains("already used"), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_parent_that_is_deleted_before_it_has_a_finalizer_creates_nothing() {
    let (admin, _leader) = start().await;
    let parent = |object: &str| {
        let block = format!("{{rawItems: [{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {object}}}}}]}}");
        format!(
            "{{apiVersion: capsule.clastix.io/v1beta2, kind: GlobalTenantResource, metadata: {{name: brief}},
              spec: {{resources: [{block}]}}}}"
        )
    };
    let parents = admin.api(&GLOBAL_TENANT_RESOURCES);
    // A key is reconciled by one worker at a time, so the second deletion proves that the first attempt has ended.
    for object in ["first", "second"] {
        create(&admin, parent(object)).await.unwrap();
        until(async || parents.find("", "brief").await.unwrap().is_none()).await;
    }
    assert_eq!(admin.api(&CONFIG_MAPS).find("a0", "first").await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn a_late_replica_catches_up_before_it_rejects_a_service_account() {
    let server = test_kit::server(apiserver::Options::default()).await;
    let options = manager::Options::default();
    let (own, admission) = (test_kit::superuser(&server, &options.user), options.admission.clone());
    // The watch of replications delivers events only after a list has shown that it is behind.
    let gate = tokio::sync::watch::Sender::new(false);
    let opener = gate.clone();
    let late = intercept(&own, move |inner, request| {
        let (gate, uri) = (opener.clone(), request.uri().to_string());
        async move {
            let response = inner.send(request).await?;
            if !uri.contains("/globaltenantresources?") {
                return Ok(response);
            } else if !uri.contains("watch=") {
                gate.send_replace(true);
                return Ok(response);
            }
            let hold = move |event| {
                let mut gate = gate.subscribe();
                async move { (gate.wait_for(|is_open| *is_open).await.is_ok(), event).1 }
            };
            Ok(response.map(|body| body.then(hold).boxed()))
        }
    });
    let _replica = manager::Manager::open(late, options).await.unwrap();
    gate.send_replace(false);
    let parent = "{apiVersion: capsule.clastix.io/v1beta2, kind: GlobalTenantResource, metadata: {name: g}, spec: {resources: []}}";
    let mut parent = create(&own, parent.to_owned()).await.unwrap();
    parent.set_at(&["status"], yaml::parse(b"serviceAccount: {namespace: default, name: writer}").unwrap());
    own.api(&GLOBAL_TENANT_RESOURCES).update_status(&parent).await.unwrap();

    let copy = yaml::parse(
        b"metadata: {name: c, namespace: default, labels: {projectcapsule.dev/protected-by: replications}}",
    )
    .unwrap();
    for (account, is_allowed) in [("writer", true), ("other", false)] {
        let request = manager::admission::Request {
            operation: "CREATE",
            group: "",
            resource: "configmaps",
            kind: "ConfigMap",
            subresource: "",
            namespace: "default",
            name: "c",
            user: &format!("system:serviceaccount:default:{account}"),
            groups: &[],
            old: None,
            now: jiff::Timestamp::UNIX_EPOCH,
        };
        let mut context = manager::admission::Context { dry_run: true, warnings: &mut Vec::new() };
        let verdict = admission.validate_request(&request, Some(&copy), &mut context).await;
        assert_eq!(verdict.is_ok(), is_allowed, "{account}: {verdict:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_mutation_that_waits_for_a_cache_in_vain_tells_the_client_to_retry() {
    let server = test_kit::server(apiserver::Options::default()).await;
    let options = manager::Options::default();
    let (own, admission) = (test_kit::superuser(&server, &options.user), options.admission.clone());
    let late = intercept(&own, |inner, request| stalling("/tenants?", inner, request));
    let _replica = manager::Manager::open(late, options).await.unwrap();
    create(&own, "{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {name: a}}".into()).await.unwrap();

    let text = b"request: {uid: u, operation: CREATE, resource: {resource: namespaces}, kind: {kind: Namespace},
        userInfo: {username: alice}, object: {metadata: {name: a0, labels: {capsule.clastix.io/tenant: a}}}}";
    let (body, step) = (yaml::parse(text).unwrap(), review::Step::Mutate);
    let answer = review::respond(&admission, step, &body, jiff::Timestamp::UNIX_EPOCH).await.unwrap();
    assert_eq!(answer.at(&["response", "status", "code"]), Some(&Value::Int(503)), "{answer:?}");
}
