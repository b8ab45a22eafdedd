//! Many managed kinds, and kinds whose served version changes.

use super::{CAPSULE, Fixture};
use bytes::Bytes;
use client::kubeconfig::Kubeconfig;
use client::{Connection, Transport};
use futures_util::{StreamExt, TryStreamExt};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper_util::rt::{TokioExecutor, TokioIo};
use object::Value;
use std::sync::Arc;

const APPLICATIONS: &str = "/apis/core.oam.dev/v1beta1/namespaces/default/applications";

impl Fixture {
    /// Applies a cluster-scoped CRD with the versions `v1beta1` and `v1`, of which one is served.
    fn crd(&mut self, group: &str, kind: &str, plural: &str, served: &str) {
        let schema = "{openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}";
        let version = |name| format!("{{name: {name}, served: {0}, storage: {0}, schema: {schema}}}", name == served);
        let versions = ["v1beta1", "v1"].map(version).join(", ");
        self.apply(
            &format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{plural}.{group}"),
            &format!(
                "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
                  metadata: {{name: {plural}.{group}, annotations: {{api-approved.kubernetes.io: unapproved}}}},
                  spec: {{group: {group}, scope: Cluster, names: {{plural: {plural}, kind: {kind}}}, versions: [{versions}]}}}}"
            ),
        );
    }

    fn application(&mut self, name: &str, objects: &str) {
        self.there(APPLICATIONS);
        self.apply(
            &format!("{APPLICATIONS}/{name}"),
            &format!(
                "{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: {name}}},
                  spec: {{components: [{{name: c, type: k8s-objects, properties: {{objects: [{objects}]}}}}]}}}}"
            ),
        );
    }

    /// Deletes a managed object, and waits until it is recreated.
    fn heals(&mut self, path: &str) {
        self.there(path);
        assert_eq!(self.send("", "DELETE", path, "").0, 200);
        self.there(path);
    }

    /// Starts a reverse proxy that allows few streams per connection, and points the kubeconfig of managers at it.
    fn limit_streams(&mut self, runtime: &tokio::runtime::Runtime) {
        let backend = Arc::new(Connection::new(&Kubeconfig::read(&self.server.kubeconfig, None).unwrap()).unwrap());
        let service = hyper::service::service_fn(move |request: http::Request<Incoming>| {
            let backend = backend.clone();
            async move {
                let (mut head, body) = request.into_parts();
                head.uri = head.uri.path_and_query().unwrap().clone().into();
                let body = body.collect().await.map_err(|error| client::Error::Transport(error.to_string()))?;
                let response = backend.send(http::Request::from_parts(head, body.to_bytes())).await?;
                let frames = |body: client::Body| StreamBody::new(StreamExt::boxed(body.map_ok(Frame::<Bytes>::data)));
                Ok::<_, client::Error>(response.map(frames))
            }
        });
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let cluster =
            format!("{{server: 'https://{}', insecure-skip-tls-verify: true}}", listener.local_addr().unwrap());
        runtime.spawn(async move {
            let (acceptor, _) = crate::connections::acceptor();
            while let Ok((stream, _)) = listener.accept().await {
                stream.set_nodelay(true).unwrap();
                let Ok(stream) = acceptor.accept(stream).await else { continue };
                let mut http = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
                tokio::spawn(http.max_concurrent_streams(4).serve_connection(TokioIo::new(stream), service.clone()));
            }
        });
        let contexts = "current-context: c\ncontexts: [{name: c, context: {cluster: c}}]";
        self.server.kubeconfig = self.server.folder().join("limited.kubeconfig");
        std::fs::write(&self.server.kubeconfig, format!("{contexts}\nclusters: [{{name: c, cluster: {cluster}}}]"))
            .unwrap();
    }
}

#[test]
fn more_kinds_than_streams_are_deployed_and_healed() {
    let (mut f, runtime) = (Fixture::new(), tokio::runtime::Runtime::new().unwrap());
    f.limit_streams(&runtime);
    let _manager = f.manager(&[]);
    for i in 0..12 {
        f.crd("example.com", &format!("K{i}"), &format!("k{i}s"), "v1");
        f.application(&format!("a{i}"), &format!("{{apiVersion: example.com/v1, kind: K{i}, metadata: {{name: o}}}}"));
    }
    (0..12).for_each(|i| f.heals(&format!("/apis/example.com/v1/k{i}s/o")));
}

#[test]
fn classes_follow_a_change_of_the_served_version() {
    let (mut f, group) = (Fixture::new(), "gateway.networking.k8s.io");
    f.crd(group, "GatewayClass", "gatewayclasses", "v1beta1");
    let class = |f: &mut Fixture, version: &str| {
        let class = format!("{{apiVersion: {group}/{version}, kind: GatewayClass, metadata: {{name: {version}}}}}");
        f.apply(&format!("/apis/{group}/{version}/gatewayclasses/{version}"), &class);
    };
    let reports = |f: &mut Fixture, names: Vec<&str>| {
        let is_reported =
            |_, tenant: &Value| tenant.at(&["status", "classes", "gateway"]) == Some(&names.clone().into());
        f.until("", "GET", &format!("{CAPSULE}/tenants/solar"), "", is_reported);
    };
    class(&mut f, "v1beta1");
    let _manager = f.manager(&[]);
    f.tenant("solar-a");
    reports(&mut f, vec!["v1beta1"]);
    f.crd(group, "GatewayClass", "gatewayclasses", "v1");
    class(&mut f, "v1");
    reports(&mut f, vec!["v1", "v1beta1"]);
}

#[test]
fn managed_objects_are_healed_and_pruned_after_their_version_is_no_longer_served() {
    let mut f = Fixture::new();
    let _manager = f.manager(&[]);
    let widget =
        |version, name| format!("{{apiVersion: example.com/{version}, kind: Widget, metadata: {{name: {name}}}}}");
    let replication = "{apiVersion: capsule.clastix.io/v1beta2, kind: GlobalTenantResource, metadata: {name: r},
        spec: {scope: None, resources: [{policy: {creation: Merge}, rawItems: [ITEM]}]}}";
    let path = format!("{CAPSULE}/globaltenantresources/r");
    f.crd("example.com", "Widget", "widgets", "v1beta1");
    f.application("outdated", &widget("v1beta1", "outdated"));
    f.application("updated", &widget("v1beta1", "updated"));
    f.apply("/apis/example.com/v1beta1/widgets/adopted", &widget("v1beta1", "adopted"));
    let adopted = widget("v1beta1", "adopted").replace("kind:", "size: 1, kind:");
    f.apply(&path, &replication.replace("ITEM", &format!("{}, {adopted}", widget("v1beta1", "replicated"))));
    f.until("", "GET", "/apis/example.com/v1beta1/widgets/adopted", "", |_, live| live.get("size").is_some());
    for name in ["outdated", "updated", "replicated"] {
        f.there(&format!("/apis/example.com/v1beta1/widgets/{name}"));
    }
    f.crd("example.com", "Widget", "widgets", "v1");
    f.application("updated", &format!("{}, {}", widget("v1", "updated"), widget("v1", "added")));
    f.heals("/apis/example.com/v1/widgets/added");
    f.heals("/apis/example.com/v1/widgets/updated");
    for (parent, name) in [(format!("{APPLICATIONS}/outdated"), "outdated"), (path, "replicated")] {
        assert_eq!(f.send("", "DELETE", &parent, "").0, 200);
        f.until("", "GET", &format!("/apis/example.com/v1/widgets/{name}"), "", |code, _| code == 404);
        f.until("", "GET", &parent, "", |code, _| code == 404);
    }
    assert_eq!(f.there("/apis/example.com/v1/widgets/adopted").get("size"), None);
}
