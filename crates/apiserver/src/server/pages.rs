//! `/statusz` and `/flagz`: the state and the flags of the server, as text or as objects of `config.k8s.io`.

use super::{Server, health};
use crate::api::request::RequestInfo;
use crate::api::request::accept::{self, Clause};
use crate::api::response::{Response, Warnings, bytes_of_type, json_value};
use http::HeaderMap;
use jiff::Timestamp;
use object::internal::version::{self, gate_enabled};
use object::{Map, Value, map, yaml};
use std::collections::BTreeMap;

const COMPONENT: &str = "apiserver";
const GROUP: &str = "config.k8s.io";
const DEPRECATED: &str = "v1alpha1";

/// The data that the pages show.
pub(super) struct Facts {
    pub started: Timestamp,
    pub flags: BTreeMap<String, String>,
    /// Whether `gitVersion` has no build metadata.
    pub plain_version: bool,
}

/// A page in both of its forms.
struct Page {
    name: &'static str,
    kind: &'static str,
    fields: Map,
    lines: Vec<(String, String)>,
}

/// Returns the response if the path is one of the pages, and its feature gate is enabled.
pub(super) fn respond(server: &Server, info: &RequestInfo, headers: &HeaderMap) -> Option<Response> {
    let page = match info.path.as_str() {
        "/statusz" if gate_enabled("ComponentStatusz") => status(server),
        "/flagz" if gate_enabled("ComponentFlagz") => flags(&server.facts),
        _ => return None,
    };
    Some(page.negotiate(headers))
}

fn status(server: &Server) -> Page {
    let started = server.facts.started;
    let seconds = ((server.options.clock)().as_second() - started.as_second()).max(0);
    let paths = [
        ("/debug", server.options.verbosity.is_some()),
        ("/flagz", gate_enabled("ComponentFlagz")),
        ("/healthz", true),
        ("/livez", true),
        ("/metrics", true),
        ("/readyz", true),
        ("/version", true),
    ];
    let paths: Vec<&str> = paths.into_iter().filter_map(|(path, is_served)| is_served.then_some(path)).collect();
    let (binary, emulated) =
        (health::git_version().trim_start_matches('v').to_owned(), version::selected().to_string());
    let fields = map! {
        "startTime" => started.strftime("%Y-%m-%dT%H:%M:%SZ").to_string(), "uptimeSeconds" => seconds, "goVersion" => "",
        "binaryVersion" => binary.as_str(), "emulationVersion" => emulated.as_str(), "paths" => paths.clone(),
    };
    let lines = [
        ("Started", started.strftime("%a %b %e %H:%M:%S UTC %Y").to_string()),
        ("Up", format!("{} hr {:02} min {:02} sec", seconds / 3600, seconds / 60 % 60, seconds % 60)),
        ("Binary version", binary),
        ("Emulation version", emulated),
        ("Paths", paths.join(" ")),
    ];
    Page { name: "statusz", kind: "Statusz", fields, lines: lines.map(|(key, text)| (key.to_owned(), text)).into() }
}

fn flags(facts: &Facts) -> Page {
    let flags: Map = facts.flags.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
    Page {
        name: "flagz",
        kind: "Flagz",
        fields: map! { "flags" => flags },
        lines: facts.flags.clone().into_iter().collect(),
    }
}

impl Page {
    /// Returns the first form that the client accepts. An object must be requested by its kind and version.
    fn negotiate(self, headers: &HeaderMap) -> Response {
        let accepted = accept::accepted(headers);
        if accepted.trim().is_empty() {
            return self.text();
        }
        for Clause { media_type, target, group, version } in accept::clauses(&accepted) {
            let names_object = (target, group) == (self.kind, GROUP) && matches!(version, "v1beta1" | DEPRECATED);
            match media_type {
                "text/plain" | "text/*" | "*/*" if target.is_empty() => return self.text(),
                "application/json" | "application/yaml" if names_object => return self.object(media_type, version),
                _ => {}
            }
        }
        let offered = "only the following media types are accepted: application/json, application/yaml, text/plain";
        accept::not_acceptable(offered).into_response()
    }

    fn text(self) -> Response {
        const WARNING: &str = "Warning: This endpoint is not meant to be machine parseable, has no formatting \
                               compatibility guarantees and is for debugging purposes only.";
        let lines: String = self.lines.iter().map(|(key, text)| format!("{key}: {text}\n")).collect();
        bytes_of_type(200, "text/plain; charset=utf-8", format!("\n{COMPONENT} {}\n{WARNING}\n\n{lines}", self.name))
    }

    fn object(mut self, media_type: &str, version: &str) -> Response {
        self.fields.insert("apiVersion", format!("{GROUP}/{version}"));
        self.fields.insert("kind", self.kind);
        self.fields.insert("metadata", map! { "name" => COMPONENT });
        let object = Value::Object(self.fields);
        let mut response = match media_type {
            "application/yaml" => bytes_of_type(200, media_type, yaml::to_string(&object)),
            _ => json_value(200, &object),
        };
        if version == DEPRECATED {
            let mut warnings = Warnings::default();
            warnings
                .add(format!("This version of the {} endpoint is deprecated. Please use a newer version.", self.name));
            warnings.write_to(&mut response);
        }
        response
    }
}
