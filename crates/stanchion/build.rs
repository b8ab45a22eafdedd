//! Links the functions that a server runs at start-up next to each other in the packaged binary.
//!
//! Linux maps code in blocks of 64 KiB to 2 MiB. Scattered over the binary, these functions would make most of it resident.
//! `packaging/optimize` updates the list, and links its own binary with a more exact one. An outdated list only costs memory.

use std::{env, fs, io, path::Path};

/// Patterns for the start of a symbol, one per line. An empty line starts a group that is placed after the previous one.
const LAYOUT: &str = "code-layout.txt";

fn main() -> io::Result<()> {
    let list = env::var("STANCHION_CODE_LAYOUT").unwrap_or_else(|_| LAYOUT.to_owned());
    println!("cargo::rerun-if-env-changed=STANCHION_CODE_LAYOUT");
    println!("cargo::rerun-if-changed={list}");
    let variable = |name| env::var(name).unwrap_or_default();
    // The default linker and that of cargo-zigbuild support the script. Others may not.
    let flags = variable("CARGO_ENCODED_RUSTFLAGS");
    let linker = variable("RUSTC_LINKER");
    let is_known_linker =
        (linker.is_empty() || linker.contains("zigcc")) && !flags.contains("linker") && !flags.contains("fuse-ld");
    // The script slows the linker down. Only this path has the name of a custom profile.
    let is_packaged = Path::new(&variable("OUT_DIR")).iter().any(|name| name == "packaged" || name == "measure");
    if !is_packaged || variable("CARGO_CFG_TARGET_OS") != "linux" || !is_known_linker {
        return Ok(());
    }
    let sections = |name| format!(".text.{name}* .text.hot.{name}* .text.unlikely.{name}*\n");
    let layout = fs::read_to_string(list)?;
    let groups: String =
        layout.split("\n\n").map(|group| format!("*({})\n", group.lines().map(sections).collect::<String>())).collect();
    let script = Path::new(&variable("OUT_DIR")).join("layout.ld");
    // Assembly code has no section for each function. A profile marks the code of frequent requests as hot.
    let contents = format!("*(.text)\n{groups}*(.text.hot.*)\n");
    fs::write(&script, format!("SECTIONS {{ .text.start : {{\n{contents}}} }} INSERT BEFORE .text;\n"))?;
    println!("cargo::rustc-link-arg-bins=-T{}", script.display());
    Ok(())
}
