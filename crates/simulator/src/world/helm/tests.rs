use crate::id::{label, text};
use crate::outcome::Report;
use crate::scenario::User;
use crate::world::World;
use bytes::Bytes;
use client::{BoxFuture, Response, Transport};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::sync::Arc;

/// Describes each write as `clients/helmchart/model.py` does.
struct Recorder(Arc<dyn Transport>, Arc<Mutex<Vec<String>>>);

impl Transport for Recorder {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, client::Result<Response>> {
        let body: Value = serde_json::from_slice(request.body()).unwrap_or_default();
        let mut path: Vec<&str> = request.uri().path().split('/').collect();
        let (verb, detail) = match request.method().as_str() {
            "POST" => ("create", label(&body, "status").to_owned()),
            "PUT" => ("update", label(&body, "status").to_owned()),
            "PATCH" => ("patch", body.get("data").map(Value::to_string).unwrap_or_default()),
            "DELETE" => ("delete", String::new()),
            _ => return self.0.send(request),
        };
        path.extend((verb == "create").then(|| text(&body, "/metadata/name")));
        self.1.lock().push(format!("{verb} {} {detail}", path[path.len() - 2..].join("/")).trim().to_owned());
        self.0.send(request)
    }
}

#[tokio::test(start_paused = true)]
async fn the_model_sends_the_recorded_writes_of_helm() {
    let compare = async {
        let scenario = json!({"seed": 1, "topology": "InServer", "target": "Manager", "steps": []});
        let world = World::start(&serde_json::from_value(scenario).unwrap(), Report::default()).await.unwrap();
        let session = crate::session::Session::new(world).await.unwrap();
        for line in include_str!("../../../helm/recorded.jsonl").lines() {
            let case: Value = serde_json::from_str(line).unwrap();
            let writes = Arc::new(Mutex::new(Vec::new()));
            let client = session.world.client(User::Admin).wrap_transport(|it| Arc::new(Recorder(it, writes.clone())));
            let arguments: Vec<String> = text(&case, "/arguments").split(' ').map(str::to_owned).collect();
            let outcome = super::run(&arguments, case["values"].to_string().as_bytes(), client).await;
            let actual = json!([outcome.is_ok(), *writes.lock()]);
            assert_eq!(actual, json!([case["succeeds"], case["writes"]]), "{arguments:?}: {outcome:?}");
        }
    };
    tokio::task::LocalSet::new().run_until(compare).await;
}
