//! Reads and validates definition files.

use std::path::{Path, PathBuf};

use application::definition::{file, validate};
use application::render::schematic::Schematic;
use object::{Value, yaml};

use super::view::type_of;
use crate::cluster::Failure;
use crate::terminal::{note, read_file};

/// Returns the definitions in files and directories. If any is invalid, the error lists every invalid file.
pub fn read(paths: &[PathBuf]) -> Result<Vec<Value>, Failure> {
    let mut files = Vec::new();
    for path in paths {
        expand(path, &mut files).map_err(|error| format!("failed to read {}: {error}", path.display()))?;
    }
    let (mut definitions, mut errors) = (Vec::new(), Vec::new());
    for path in files {
        match parse(&path, &read_file(&path)?) {
            Ok(found) => definitions.extend(found),
            Err(error) => errors.push(format!("{}: {error}", path.display())),
        }
    }
    match (errors.is_empty(), definitions.is_empty()) {
        (false, _) => Err(errors.join("\n").into()),
        (true, true) => Err("no definitions found".into()),
        (true, false) => Ok(definitions),
    }
}

/// Returns whether a path has the extension of a definition file.
pub fn is_definition_file(path: &Path) -> bool {
    is_manifest(path) || path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("cue"))
}

fn is_manifest(path: &Path) -> bool {
    path.extension()
        .is_some_and(|extension| ["yaml", "yml", "json"].iter().any(|known| extension.eq_ignore_ascii_case(known)))
}

fn expand(path: &Path, files: &mut Vec<PathBuf>) -> std::io::Result<()> {
    if !path.is_dir() {
        files.push(path.to_owned());
        return Ok(());
    }
    let mut entries = path.read_dir()?.collect::<Result<Vec<_>, _>>()?;
    entries.sort_by_key(std::fs::DirEntry::path);
    for entry in entries.iter().filter(|entry| !entry.file_name().to_string_lossy().starts_with('.')) {
        if entry.file_type()?.is_dir() {
            expand(&entry.path(), files)?;
        } else if is_definition_file(&entry.path()) {
            files.push(entry.path());
        }
    }
    Ok(())
}

fn parse(path: &Path, content: &[u8]) -> Result<Vec<Value>, String> {
    if !is_manifest(path) {
        let source = std::str::from_utf8(content).map_err(|_| "the file is not valid UTF-8")?;
        let file = file::read(&path.file_name().unwrap_or_default().to_string_lossy(), source)?;
        for warning in file.warnings {
            note!("Warning: {}: {warning}", path.display());
        }
        return Ok(vec![file.definition]);
    }
    let documents = yaml::parse_all(content)?.into_iter().map(|(document, _)| document);
    let definitions: Vec<Value> = documents.filter(|document| !document.is_null()).collect();
    for definition in &definitions {
        if type_of(definition).is_empty() || definition.name().is_empty() {
            return Err("each document must be a named component, trait, policy or workflow step definition".to_owned());
        }
        validate(definition)?;
        Schematic::of(definition)?;
    }
    Ok(definitions)
}
