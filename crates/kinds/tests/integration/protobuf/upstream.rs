//! The filled objects in `testdata/HEAD` of the Go module `k8s.io/api` round-trip in JSON and protobuf.

use kinds::{definitions, protobuf};
use object::internal::version::{self, Version};
use object::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

/// `1.N=DIRECTORY,...`, where each directory is a checkout of `k8s.io/api`.
const SOURCES: &str = "STANCHION_API_SOURCES";
/// Set in the process that tests one version, because the version applies to the whole process.
const CHILD: &str = "STANCHION_API_SOURCE";

#[test]
#[ignore = "needs go"]
fn upstreams_filled_objects_round_trip() {
    if let Ok(source) = std::env::var(CHILD) {
        let (selected, directory) = source.split_once('=').unwrap();
        return round_trip(selected.parse().unwrap(), &Path::new(directory).join("testdata/HEAD"));
    }
    let name = "protobuf::upstream::upstreams_filled_objects_round_trip";
    for source in std::env::var(SOURCES).unwrap_or_else(|_| source_of_the_go_client()).split(',') {
        let mut child = Command::new(std::env::current_exe().unwrap());
        let output = child.args(["--ignored", "--exact", name]).env(CHILD, source).output().unwrap();
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(report.contains("1 passed"), "{source}: {report}");
    }
}

/// Returns the release of `k8s.io/api` that the Go client test depends on.
fn source_of_the_go_client() -> String {
    let client = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../clients/go");
    let output =
        Command::new("go").args(["mod", "download", "-json", "k8s.io/api"]).current_dir(client).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let module = json::parse(&output.stdout).unwrap();
    format!("{}={}", module.str_at(&["Version"]).unwrap().replace("v0.", "1."), module.str_at(&["Dir"]).unwrap())
}

fn round_trip(selected: Version, testdata: &Path) {
    version::select(selected);
    let (mut differences, mut tested) = (Vec::new(), BTreeSet::new());
    for path in testdata.read_dir().unwrap().map(|entry| entry.unwrap().path()) {
        let name = path.file_name().unwrap().to_str().unwrap();
        // A WatchEvent has no kind and no envelope.
        if !name.ends_with(".json") || name.contains("after_roundtrip") || name.contains("WatchEvent") {
            continue;
        }
        let object = json::parse(&std::fs::read(&path).unwrap()).unwrap();
        let (api_version, kind) = (object.str_at(&["apiVersion"]).unwrap(), object.str_at(&["kind"]).unwrap());
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        let Some(definition) = definitions().of_kind(group, version, kind) else { continue };
        let decode = |object: Value| {
            let mut decoded = kinds::decode(definition, object).unwrap();
            assert_eq!(decoded.issues, [], "{name}");
            kinds::finish(definition, &mut decoded.object);
            decoded.object
        };
        let binary = std::fs::read(path.with_extension("pb")).unwrap();
        for (format, decoded) in
            [("JSON", decode(object.clone())), ("protobuf", decode(protobuf::read(&binary).unwrap()))]
        {
            differences.extend(super::difference(&decoded, &object).map(|at| format!("{name} from {format}: {at}")));
        }
        let written = decode(protobuf::read(&protobuf::write(&object).unwrap()).unwrap());
        differences.extend(super::difference(&written, &object).map(|at| format!("{name} to protobuf: {at}")));
        tested.insert(definition.name);
    }
    // The encoder omits this alpha field of lists, which the server never sets.
    differences.retain(|difference| !difference.starts_with("core.v1.Status.json to protobuf: metadata.shardInfo"));
    assert!(differences.is_empty(), "{differences:#?}");
    // CRDs and APIServices are defined in other modules.
    let served = kinds::resources().flat_map(|resource| resource.versions).map(|version| version.definition);
    let untested: Vec<_> = served.filter(|name| name.starts_with("io.k8s.api.") && !tested.contains(name)).collect();
    assert!(untested.is_empty(), "{untested:?}");
}
