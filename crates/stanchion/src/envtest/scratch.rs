//! The API server's store inside the data directory of the etcd stand-in, so that data live exactly as long as etcd's
//! would.

use std::ffi::OsStr;
use std::fs::{DirBuilder, File, TryLockError};
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The HTTP path at which the etcd stand-in reports its data directory.
pub const DATA_DIR_PATH: &str = "/stanchion/data-dir";
/// How long to wait for a stand-in that was started at the same time as the API server.
const START_TIMEOUT: Duration = Duration::from_secs(2);
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// A store directory, reserved until the value is dropped.
pub struct Scratch {
    pub directory: PathBuf,
    _lock: File,
}

/// Why there is no directory for the store.
#[derive(Debug, thiserror::Error)]
pub enum ScratchError {
    #[error("it is not Stanchion's etcd stand-in on a loopback address, with a --data-dir")]
    NotStandIn,
    #[error("another kube-apiserver uses the same etcd and prefix")]
    InUse,
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Scratch {
    /// Reserves the directory for `--etcd-servers` and `--etcd-prefix`.
    pub fn reserve(servers: &str, prefix: &str) -> Result<Self, ScratchError> {
        let name = format!("stanchion-{}", prefix.trim_matches('/').replace('%', "%25").replace('/', "%2F"));
        let root = data_dir(&loopback_addresses(servers).ok_or(ScratchError::NotStandIn)?)?.join(name);
        DirBuilder::new().recursive(true).mode(0o700).create(&root)?;
        let lock = File::create(root.join("lock"))?;
        match lock.try_lock() {
            Ok(()) => Ok(Scratch { directory: root.join("store"), _lock: lock }),
            Err(TryLockError::WouldBlock) => Err(ScratchError::InUse),
            Err(TryLockError::Error(error)) => Err(error.into()),
        }
    }
}

/// Returns the addresses of the first URL if it is local. A path reported by another machine would be meaningless.
fn loopback_addresses(servers: &str) -> Option<Vec<SocketAddr>> {
    let authority = servers.split(',').next()?.strip_prefix("http://")?.trim_end_matches('/');
    let candidates = ["127.0.0.1", "[::1]"].map(|ip| authority.replace("localhost", ip).parse::<SocketAddr>().ok());
    candidates.into_iter().map(|address| address.filter(|address| address.ip().is_loopback())).collect()
}

fn data_dir(addresses: &[SocketAddr]) -> Result<PathBuf, ScratchError> {
    let deadline = Instant::now() + START_TIMEOUT;
    let mut stream = loop {
        match TcpStream::connect(addresses) {
            Err(_) if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(10)),
            connected => break connected?,
        }
    };
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    stream.write_all(format!("GET {DATA_DIR_PATH} HTTP/1.0\r\n\r\n").as_bytes())?;
    let mut response = Vec::new();
    stream.take(16 << 10).read_to_end(&mut response)?;
    let head =
        response.windows(4).position(|bytes| bytes == b"\r\n\r\n").filter(|_| response.starts_with(b"HTTP/1.0 200"));
    let path = head.map(|end| PathBuf::from(OsStr::from_bytes(&response[end + 4..])));
    path.filter(|path| path.is_absolute() && path.is_dir()).ok_or(ScratchError::NotStandIn)
}
