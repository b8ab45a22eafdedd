//! The files of the page, embedded as they are written.

const HTML: &str = "text/html; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

pub(crate) const STYLE: &str = include_str!("../assets/console.css");

macro_rules! modules {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("../assets/", $name)))),*]
    };
}

/// The modules that a saved timeline needs too. Each imports only earlier ones.
pub(crate) const TIMELINE_MODULES: &[(&str, &str)] =
    modules!["dom.js", "route.js", "widgets.js", "timeline-model.js", "timeline-lanes.js", "timeline.js"];

const CONSOLE_MODULES: &[(&str, &str)] = modules![
    "api.js",
    "live.js",
    "lists.js",
    "diff.js",
    "dialog.js",
    "ownership.js",
    "quota.js",
    "applications.js",
    "pod.js",
    "releases.js",
    "tenants.js",
    "tenant.js",
    "tree.js",
    "application.js",
    "revisions.js",
    "permits.js",
    "main.js",
];

/// Returns the content type and the content of a file.
pub(crate) fn find(path: &str) -> Option<(&'static str, &'static str)> {
    match path.strip_prefix('/')? {
        "" => Some((HTML, include_str!("../assets/index.html"))),
        "console.css" => Some(("text/css; charset=utf-8", STYLE)),
        "icon.svg" => Some(("image/svg+xml", include_str!("../assets/icon.svg"))),
        name => {
            let module = TIMELINE_MODULES.iter().chain(CONSOLE_MODULES).find(|(module, _)| *module == name);
            module.map(|(_, source)| (SCRIPT, *source))
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_assets_are_smaller_than_150_kb() {
        let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/assets")).unwrap();
        let size: u64 = files.map(|file| file.unwrap().metadata().unwrap().len()).sum();
        assert!(size < 150_000, "{size}");
    }
}
