//! An in-memory network with exactly one incoming connection, to one address.

use std::future::pending;
use std::io;
use std::pin::Pin;
use std::sync::{Mutex, PoisonError};

use antfarm_env::{Listener, Net, Network, Stream};
use tokio::io::DuplexStream;

type Pending<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// The connection's buffer size in each direction.
const PIPE_BYTES: usize = 64 << 10;

/// Returns the network, and the client's end of the connection to `address`.
pub(super) fn visited(address: &'static str) -> (Net, DuplexStream) {
    let (visitor, door) = tokio::io::duplex(PIPE_BYTES);
    (Net::new(SingleConnection { address, visitor: Mutex::new(Some(door)) }), visitor)
}

struct SingleConnection {
    address: &'static str,
    visitor: Mutex<Option<DuplexStream>>,
}

struct SingleListener {
    address: String,
    visitor: Option<DuplexStream>,
}

impl Network for SingleConnection {
    fn connect<'a>(&'a self, _: &'a str) -> Pending<'a, Stream> {
        Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) })
    }

    fn listen<'a>(&'a self, address: &'a str) -> Pending<'a, Box<dyn Listener>> {
        let mut waiting = self.visitor.lock().unwrap_or_else(PoisonError::into_inner);
        let visitor = if address == self.address { waiting.take() } else { None };
        let door = SingleListener { address: address.to_owned(), visitor };
        Box::pin(async move { Ok(Box::new(door) as Box<dyn Listener>) })
    }
}

impl Listener for SingleListener {
    fn accept(&mut self) -> Pending<'_, (Stream, String)> {
        let visitor = self.visitor.take();
        Box::pin(async move {
            match visitor {
                Some(stream) => Ok((Box::new(stream) as Stream, "a visitor".to_owned())),
                None => pending().await,
            }
        })
    }

    fn local_address(&self) -> String {
        self.address.clone()
    }
}
