//! Compares this server with kube-apiserver's responses to other projects' data, and with its published documents. The
//! data is not part of the project, so these tests are ignored by default. It is read from the sibling directory
//! `shared`, or from `STANCHION_SHARED`.

mod definitions;
mod documents;

use compat::server::Server;
use flate2::read::GzDecoder;
use std::io::Read;
use std::path::{Path, PathBuf};

/// Returns the text of a compressed file in the shared directory.
fn shared(name: &str) -> String {
    let folder = match std::env::var_os("STANCHION_SHARED") {
        Some(path) => PathBuf::from(path),
        None => Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../shared"),
    };
    let path = folder.join(name);
    let file = std::fs::File::open(&path).expect("the corpus in STANCHION_SHARED");
    let mut text = String::new();
    GzDecoder::new(file).read_to_string(&mut text).unwrap();
    text
}

fn server() -> Server {
    Server::start(Path::new(env!("CARGO_BIN_EXE_stanchion")), &[]).unwrap()
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap()
}
