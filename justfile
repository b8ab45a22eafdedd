# List the recipes
default:
    @just --list

# Run a debug server in memory
server *flags:
    cargo run -- server --in-memory {{ flags }}

# Run the unit tests of every crate
quick *filter:
    cargo test --workspace --lib --bins {{ filter }}

# Lint and test what has changed
check *flags:
    scripts/check {{ flags }}

# Run every test, installing the prerequisites
test:
    scripts/test

# Format the Rust code
fmt:
    cargo fmt --all

# Check formatting, lints, types, licences and duplicate dependencies
lint:
    scripts/lint

# Run the commands in the docs, or in some pages
docs *pages:
    docs/run {{ pages }}

# Regenerate the reference pages of flags and metrics
reference:
    docs/run --update

# Build the release archives and the Debian package in target/dist
package:
    packaging/build
