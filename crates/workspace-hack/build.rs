//! Cargo ignores build dependencies, and so their features, unless there is a build script.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
}
