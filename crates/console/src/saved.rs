//! A timeline as one HTML file, which needs no server and makes no request.

use crate::assets::{STYLE, TIMELINE_MODULES};
use crate::traces::{additions_json, report_json, to_json};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ring::digest::{SHA256, digest};
use std::path::Path;
use trace::Reader;
use trace::analysis::Error;
use trace::analysis::timeline::{Timeline, timeline};

/// The number of writes per block of details. The page parses a block when it first shows one of them.
const BLOCK: usize = 500;

/// Returns the page for the trace in a directory.
pub fn saved_timeline(directory: &Path) -> Result<String, Error> {
    let timeline = timeline(Reader::open(directory)?.with_remarks())?;
    let script = script();
    let policy = format!(
        "default-src 'none'; script-src {}; style-src {}; base-uri 'none'; require-trusted-types-for 'script'",
        hash(&script),
        hash(STYLE)
    );
    let mut page = format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"{policy}\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>Timeline · Stanchion</title>\n<style>{STYLE}</style>\n\
         <body><div id=\"root\" data-block=\"{BLOCK}\"><noscript>The timeline needs JavaScript.</noscript></div>\n"
    );
    page += &data("timeline", &additions_json(&timeline, &Timeline::default()));
    page += &data("report", &report_json(directory)?);
    // The script precedes the details, so that a large page is drawn before it has loaded.
    page += &format!("<script type=\"module\" async>{script}</script>\n");
    for (number, writes) in timeline.writes.chunks(BLOCK).enumerate() {
        page += &data(&format!("writes-{number}"), &to_json(&writes));
    }
    Ok(page)
}

/// Joins the modules into one, so their top-level names must be distinct.
fn script() -> String {
    let sources = TIMELINE_MODULES.iter().map(|(_, source)| *source).chain([include_str!("../assets/saved.js")]);
    sources.map(after_imports).collect()
}

fn after_imports(source: &str) -> &str {
    let last_import = source.rsplit_once("\nimport ").and_then(|(_, rest)| rest.split_once(';'));
    last_import.map_or(source, |(_, rest)| rest)
}

/// Returns an element with JSON, in which no string can end the element or start a comment.
fn data(id: &str, json: &str) -> String {
    format!("<script type=\"application/json\" id=\"{id}\">{}</script>\n", json.replace('<', "\\u003c"))
}

fn hash(source: &str) -> String {
    format!("'sha256-{}'", BASE64_STANDARD.encode(digest(&SHA256, source.as_bytes())))
}
