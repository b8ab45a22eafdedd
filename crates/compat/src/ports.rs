//! Ports for programs that must be given their address before they start.

use std::net::{TcpListener, TcpStream};

/// Returns a loopback port on which nothing listens.
///
/// A connection is left in `TIME_WAIT` on the port. For a minute, the kernel then does not assign the port to another
/// test, but a listener with `SO_REUSEADDR` can still bind it.
///
/// # Panics
///
/// If no port is available.
pub fn free_port() -> u16 {
    reserve().expect("failed to reserve a loopback port")
}

fn reserve() -> std::io::Result<u16> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    let _client = TcpStream::connect(address)?;
    // The side that closes first enters `TIME_WAIT`.
    drop(listener.accept()?);
    Ok(address.port())
}
