//! The flags for tests of controllers: `--trace` and `--faults`.

use super::Error;
use apiserver::Server;
use apiserver::internal::{Faults, IsEncrypted, Tracer};
use apiserver::registry::Stored;
use clap::builder::{OsStringValueParser, TypedValueParser};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use trace::Writer;
use trace::record::Run;

/// The flags.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// Record every request and its changes in this directory, for `stanchion trace`
    #[arg(long, value_name = "DIR", value_parser = any_path(), env = "STANCHION_TRACE")]
    trace: Option<PathBuf>,

    /// Maximum size in MiB of this server's trace; the oldest requests are dropped
    #[arg(long, value_name = "MIB", default_value_t = 512, value_parser = clap::value_parser!(u32).range(1..), env = "STANCHION_TRACE_MAX_SIZE")]
    trace_max_size: u32,

    /// YAML file of rules that make requests fail, for tests; requires --in-memory
    #[arg(long, value_name = "FILE", value_parser = any_path(), env = "STANCHION_FAULTS")]
    faults: Option<PathBuf>,
}

/// Accepts an empty value too, so that an empty variable disables the feature.
fn any_path() -> impl TypedValueParser<Value = PathBuf> {
    OsStringValueParser::new().map(PathBuf::from)
}

impl Args {
    /// Reads the faults file and prepares the trace directory.
    pub fn read(&self, in_memory: bool) -> Result<Testing, Error> {
        let given = |path: &Option<PathBuf>| path.clone().filter(|path| !path.as_os_str().is_empty());
        let faults = match given(&self.faults) {
            Some(_) if !in_memory => {
                return Err("--faults (STANCHION_FAULTS) is for test servers only, and requires --in-memory".into());
            }
            Some(file) => Some((read_faults(&file)?, file)),
            None => None,
        };
        let directory = given(&self.trace);
        directory.as_deref().map(Writer::prepare).transpose()?;
        Ok(Testing { directory, max_bytes: u64::from(self.trace_max_size) << 20, faults })
    }
}

fn read_faults(file: &Path) -> Result<Arc<Faults>, Error> {
    let parse = || -> Result<Faults, Error> { Ok(Faults::parse(&std::fs::read(file)?)?) };
    Ok(Arc::new(parse().map_err(|error| format!("failed to load the faults file {}: {error}", file.display()))?))
}

/// The validated settings.
pub struct Testing {
    directory: Option<PathBuf>,
    max_bytes: u64,
    faults: Option<(Arc<Faults>, PathBuf)>,
}

impl Testing {
    /// Returns the directory of the trace, if one is recorded.
    pub fn trace_directory(&self) -> Option<&Path> {
        self.directory.as_deref()
    }

    /// Starts tracing and injecting faults. The requests of the start-up are exempt from both.
    pub async fn start(&self, server: &Server, is_encrypted: IsEncrypted) -> Result<(), Error> {
        if let Some(directory) = &self.directory {
            let writer = Writer::create(directory, self.run(server).await?, self.max_bytes)?;
            server.start_trace(Tracer::new(writer, is_encrypted)?);
        }
        if let Some((faults, file)) = &self.faults {
            tracing::warn!("injecting the faults of {}", file.display());
            server.inject_faults(faults.clone());
        }
        Ok(())
    }

    /// Warns of the fault rules that have had no effect.
    pub fn report_unused_rules(&self) {
        let Some((faults, file)) = &self.faults else { return };
        for (line, matched) in faults.unused() {
            let file = file.display();
            tracing::warn!("the fault rule on line {line} of {file} injected nothing; it matched {matched} requests");
        }
    }

    async fn run(&self, server: &Server) -> Result<Run, Error> {
        // This namespace cannot be deleted, so its UID is the usual identity of a cluster.
        let namespace = server.store().get("/registry/namespaces/kube-system", None).await?;
        let uid = namespace.and_then(|entry| Stored::read(entry.value)?.uid());
        let (now, pid) = (jiff::Timestamp::now(), std::process::id());
        let id = format!("{}-{pid}", now.strftime("%Y%m%dT%H%M%S%6fZ"));
        let store = uid.map_or_else(|| id.clone(), String::from);
        let fault_rules = self.faults.as_ref().map(|(faults, _)| faults.rules()).unwrap_or_default();
        Ok(Run { id, started: now.as_microsecond(), pid, store, fault_rules })
    }
}
