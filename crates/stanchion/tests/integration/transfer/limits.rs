//! Oversized results are rejected, and every accepted object can be listed, exported and imported.

use super::*;

const PETS: &str = "/apis/x.io/v1/pets";

fn pet(name: &str, value: &str) -> String {
    format!(r#"{{"apiVersion":"x.io/v1","kind":"Pet","metadata":{{"name":"{name}"}},"a":{value}}}"#)
}

async fn rejection(server: &Server, path: &str, body: &str) -> String {
    let (code, status) = ask(server, "POST", path, body).await;
    assert!((400..500).contains(&code), "{code}");
    status.str_at(&["message"]).unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_deepest_accepted_object_survives_export_and_import() {
    let server = Server::start_durable(Path::new(PROGRAM), &[]).unwrap();
    furnish(&server).await;
    let levels = json::MAX_DEPTH - 1;
    create(&server, PETS, &pet("lists", &("[".repeat(levels) + &"]".repeat(levels)))).await;
    // managedFields repeats nested maps a few levels further down.
    let maps = pet("maps", &(r#"{"a":"#.repeat(levels) + "1" + &"}".repeat(levels)));
    assert!(rejection(&server, PETS, &maps).await.contains("nesting limit"));
    let [data, copy, one, two] = ["", "copy", "one", "two"].map(|name| path_in(&server, name));
    works(&["export", "--data-dir", &data, "-o", &one]);
    works(&["import", "--data-dir", &copy, &one]);
    works(&["export", "--data-dir", &copy, "-o", &two]);
    assert!(std::fs::read(one).unwrap() == std::fs::read(two).unwrap());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn objects_stay_listable_after_their_schema_gains_a_large_default() {
    let server = Server::start(Path::new(PROGRAM), &[]).unwrap();
    furnish(&server).await;
    let items = |count| format!("[{}]", vec!["{}"; count].join(","));
    for (name, count) in [("a", 6), ("b", 1), ("c", 2000)] {
        create(&server, PETS, &pet(name, &items(count))).await;
    }
    let patch = r#"[{"op":"add","path":"/spec/versions/0/schema/openAPIV3Schema/properties","value":
        {"a":{"type":"array","items":{"type":"object","properties":{"d":{"type":"string","default":"@"}}}}}}]"#;
    let request = Request::new("PATCH", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/pets.x.io")
        .body("application/json-patch+json", patch.replace('@', &"x".repeat(100_000)));
    assert_eq!(Client::new(server.target.clone()).send(&request).await.unwrap().code, 200);
    assert!(rejection(&server, PETS, &pet("d", &items(2000))).await.contains("limit of 32 MiB"));
    let (_, list) = ask(&server, "GET", &format!("{PETS}?pretty=true"), "").await;
    let listed = list.get("items").and_then(Value::as_array).unwrap();
    assert_eq!(listed.len(), 4);
    for item in listed {
        assert!(*item == ask(&server, "GET", &format!("{PETS}/{}", item.name()), "").await.1);
    }
    assert_eq!(ask(&server, "DELETE", &format!("{PETS}/c"), "{}").await.0, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn limit_ranges_are_charged_for_every_container() {
    let server = Server::start(Path::new(PROGRAM), &["--disable-admission-plugins=ServiceAccount"]).unwrap();
    let many = |item: &str| (0..1000).map(|n| item.replace('@', &n.to_string())).collect::<Vec<_>>().join(",");
    let range = r#"{"metadata":{"name":"l"},"spec":{"limits":[{"type":"Container","max":{@}}]}}"#;
    create(&server, "/api/v1/namespaces/default/limitranges", &range.replace('@', &many(r#""x.io/r@":"1""#))).await;
    let pod =
        r#"{"metadata":{"name":"p"},"spec":{"containers":[@]}}"#.replace('@', &many(r#"{"name":"c@","image":"i"}"#));
    assert!(rejection(&server, "/api/v1/namespaces/default/pods", &pod).await.contains("limit of 32 MiB"));
}
