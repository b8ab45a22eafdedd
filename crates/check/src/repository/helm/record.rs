//! Estimates the size of the Secret in which Helm records a release.
//!
//! The record is JSON with the rendered objects, the values, and the chart's own files in base64. Helm compresses it, and
//! encodes the result in base64 again.

use super::remote::MAX_UNPACKED;
use super::{Release, Values, locate};
use crate::finding::Severity;
use crate::repository::process::{self, RunError};
use crate::repository::{Context, paths};
use base64::prelude::{BASE64_STANDARD, Engine};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use object::{Value, json, yaml};
use std::io::{self, Read, Write};
use std::path::Path;
use std::process::Command;

/// The compressed size that fills the 1 MiB of a Secret.
const CAPACITY: usize = (1 << 20) / 4 * 3;
/// Helm's compressor and its further fields cause a smaller difference than this.
const TOLERANCE: usize = CAPACITY / 20;

/// Returns the severity and the message for a record that may not fit. `chart` is the chart's directory or archive, and
/// `staged` is the copy from which Helm has rendered `output`.
pub(super) fn excess(
    context: &Context<'_>,
    helm: &Path,
    release: &Release,
    [chart, staged]: [&Path; 2],
    output: &[u8],
) -> Result<Option<(Severity, String)>, RunError> {
    let output = String::from_utf8_lossy(output);
    let sources = output.split(locate::SOURCE_COMMENT);
    let is_crd = |part: &&str| locate::is_in_crds(locate::without_chart_name(part.lines().next().unwrap_or_default()));
    let manifest: String = sources.filter(|part| !is_crd(part)).collect();
    let mut parts = vec![Value::from(manifest)];
    parts.extend(release.values.iter().filter_map(Values::content));
    if chart.is_file() {
        add_files(chart, &mut parts)?;
    } else {
        let own = paths::expand(chart, "**").into_iter().filter(|path| !path.starts_with(chart.join("charts")));
        let files: u64 = own.flat_map(|path| path.metadata()).map(|metadata| metadata.len()).sum();
        let rest: usize = parts.iter().map(|part| json::to_vec(part).len()).sum();
        if files.saturating_add(rest as u64) < (CAPACITY - 2 * TOLERANCE) as u64 {
            return Ok(None);
        }
        // Only Helm knows which files `.helmignore` leaves out.
        let packaged = tempfile::tempdir()?;
        let mut command = Command::new(helm);
        command.arg("package").arg(staged).arg("--destination").arg(packaged.path());
        process::disable_network(&mut command);
        process::run(&mut command, context.sources.timeout)?;
        for archive in std::fs::read_dir(packaged.path())? {
            add_files(&archive?.path(), &mut parts)?;
        }
    }
    let size = compressed_size(&json::to_vec(&parts.into()))?;
    // A chart without a deployer may be installed with another storage driver, or by Argo CD.
    let is_proven = size > CAPACITY + TOLERANCE && release.owner.is_some() && !release.lacks_values();
    let (severity, verb) = if is_proven { (Severity::Error, "exceeds") } else { (Severity::Warning, "may exceed") };
    let message = format!("Helm's record of the release {verb} the 1 MiB of a Secret; list large files in .helmignore");
    Ok((size > CAPACITY - TOLERANCE).then_some((severity, message)))
}

/// Adds the files of an archive in their recorded form. Those of dependencies are not recorded.
fn add_files(archive: &Path, parts: &mut Vec<Value>) -> io::Result<()> {
    let mut archive = tar::Archive::new(GzDecoder::new(std::fs::File::open(archive)?).take(MAX_UNPACKED));
    for entry in archive.entries()? {
        let mut entry = entry?;
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let name = path.split_once('/').map_or("", |(_, below)| below);
        if name.starts_with("charts/") {
            continue;
        }
        let mut content = Vec::new();
        entry.read_to_end(&mut content)?;
        parts.push(match name {
            "Chart.yaml" | "values.yaml" => yaml::parse(&content).unwrap_or_default(),
            _ => format!("{name} {}", BASE64_STANDARD.encode(content)).into(),
        });
    }
    Ok(())
}

/// Returns the size after compression, or the original one if that is already small enough.
fn compressed_size(record: &[u8]) -> io::Result<usize> {
    if record.len() < CAPACITY - TOLERANCE {
        return Ok(record.len());
    }
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(record)?;
    Ok(encoder.finish()?.len())
}
