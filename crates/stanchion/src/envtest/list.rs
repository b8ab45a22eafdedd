//! `stanchion envtest list`: the running test servers.

use crate::terminal::{self, note, say};
use crate::test_servers::{Registry, RegistryError};
use clap::ValueEnum;
use kinds::read::Read;
use object::{Value, json, map};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// A table
    Text,
    /// An object with the list `servers`
    Json,
}

/// Prints the servers, oldest first.
pub fn run(format: Format) -> Result<(), RegistryError> {
    let registry = Registry::open()?;
    let servers = registry.list()?;
    match format {
        Format::Json => say!("{}", json::to_string(&map! { "servers" => servers }.into())),
        Format::Text if servers.is_empty() => note!("No test servers are running."),
        Format::Text => {
            let head = ["PID", "URL", "KUBECONFIG", "TEST", "DIRECTORY", "TRACE"];
            terminal::print(&terminal::table(&head, &servers.iter().map(row).collect::<Vec<_>>()));
        }
    }
    if let Some(failure) = registry.last_failure() {
        note!("{failure}");
    }
    Ok(())
}

fn row(server: &Value) -> Vec<String> {
    let text = |field: &str| server.sub(field).as_str().unwrap_or("<none>").to_owned();
    let parent = server.sub("parent");
    let test = format!("{}[{}]", parent.text("name"), parent.int("pid"));
    let pid = server.int("pid").to_string();
    vec![pid, text("url"), text("kubeconfig"), test, text("workingDirectory"), text("traceDirectory")]
}
