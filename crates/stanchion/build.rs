//! Links the functions that a server runs at start-up next to each other in an optimized binary.
//!
//! Linux maps code in blocks of 64 KiB. Scattered over the binary, these functions would make half of it resident.
//! `scripts/code-layout` writes the list; an outdated list only costs memory.

use std::{env, fs, io, path::Path};

/// Prefixes of symbol names, one per line. An empty line starts a group that is placed after the previous one.
const LAYOUT: &str = "code-layout.txt";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={LAYOUT}");
    let variable = |name| env::var(name).unwrap_or_default();
    // The default linker and that of cargo-zigbuild support the script. Others may not.
    let flags = variable("CARGO_ENCODED_RUSTFLAGS");
    let linker = variable("RUSTC_LINKER");
    let is_known_linker =
        (linker.is_empty() || linker.contains("zigcc")) && !flags.contains("linker") && !flags.contains("fuse-ld");
    if variable("PROFILE") != "release" || variable("CARGO_CFG_TARGET_OS") != "linux" || !is_known_linker {
        return Ok(());
    }
    let sections = |name| format!(".text.{name}* .text.unlikely.{name}*\n");
    let layout = fs::read_to_string(LAYOUT)?;
    let groups: String =
        layout.split("\n\n").map(|group| format!("*({})\n", group.lines().map(sections).collect::<String>())).collect();
    let script = Path::new(&variable("OUT_DIR")).join("layout.ld");
    fs::write(&script, format!("SECTIONS {{ .text.start : {{\n{groups}}} }} INSERT BEFORE .text;\n"))?;
    println!("cargo::rustc-link-arg-bins=-T{}", script.display());
    Ok(())
}
