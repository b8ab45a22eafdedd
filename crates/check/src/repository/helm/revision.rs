//! Renders a chart with another `.Release.Revision` than 1, for which `helm template` has no flag.
//!
//! All templates of a release share the map `.Release`, and Helm runs the one with the deepest path first. So an added
//! template can set the revision for the others.

use super::remote::MAX_UNPACKED;
use super::{Release, Values};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

/// The directory among the templates that contains the added one.
const TOP: &str = "stanchion-revision";
/// No template of a dependency is this deep.
const DEPTH: usize = 32;

/// Returns whether a template, or a value that `tpl` can render, may read the revision.
pub(super) fn is_read(release: &Release, defaults: &[u8], templates: &[(String, String)]) -> bool {
    let mentions = |text: &str| text.contains(".Revision") || text.contains("\"Revision\"");
    let mut values = release.values.iter().filter_map(Values::content);
    templates.iter().any(|(_, text)| mentions(text))
        || mentions(&String::from_utf8_lossy(defaults))
        || values.any(|layer| mentions(&object::json::to_string(&layer)))
}

/// Adds that template to a staged chart, which is a directory or a link to an archive.
pub(super) fn set(staged: &Path, revision: u32) -> io::Result<()> {
    let name = PathBuf::from(format!("templates/{TOP}/{}revision.yaml", "r/".repeat(DEPTH)));
    let text = format!("{{{{- $_ := set .Release \"Revision\" {revision} -}}}}");
    if staged.is_file() {
        return add_to_archive(staged, &name, &text);
    }
    // The user's directories must not get the file, so it goes below a new one.
    let templates = staged.join("templates");
    if let Ok(original) = templates.read_link() {
        fs::remove_file(&templates)?;
        fs::create_dir(&templates)?;
        for entry in fs::read_dir(original)? {
            let entry = entry?;
            symlink(entry.path(), templates.join(entry.file_name()))?;
        }
    }
    fs::create_dir_all(&templates)?;
    fs::create_dir(templates.join(TOP))?;
    fs::create_dir_all(staged.join(&name).with_file_name(""))?;
    fs::write(staged.join(name), text)
}

/// Replaces the link to an archive with a copy that has one more file.
fn add_to_archive(link: &Path, name: &Path, text: &str) -> io::Result<()> {
    let mut original = tar::Archive::new(GzDecoder::new(File::open(link)?).take(MAX_UNPACKED));
    fs::remove_file(link)?;
    let mut copy = tar::Builder::new(GzEncoder::new(File::create(link)?, Compression::none()));
    for entry in original.entries()? {
        let entry = entry?;
        let path = entry.path()?.into_owned();
        if entry.header().entry_type().is_file() {
            copy.append_data(&mut header(entry.size()), path, entry)?;
        }
    }
    // Helm ignores the first step of each path.
    copy.append_data(&mut header(text.len() as u64), Path::new("chart").join(name), text.as_bytes())?;
    copy.into_inner()?.finish().map(drop)
}

fn header(size: u64) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_size(size);
    header
}
