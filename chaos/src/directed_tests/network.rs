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
pub(super) fn single_connection(address: &'static str) -> (Net, DuplexStream) {
    let (client_end, server_end) = tokio::io::duplex(PIPE_BYTES);
    (Net::new(SingleConnection { address, incoming: Mutex::new(Some(server_end)) }), client_end)
}

struct SingleConnection {
    address: &'static str,
    incoming: Mutex<Option<DuplexStream>>,
}

struct SingleListener {
    address: String,
    incoming: Option<DuplexStream>,
}

impl Network for SingleConnection {
    fn connect<'a>(&'a self, _: &'a str) -> Pending<'a, Stream> {
        Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) })
    }

    fn listen<'a>(&'a self, address: &'a str) -> Pending<'a, Box<dyn Listener>> {
        let mut waiting = self.incoming.lock().unwrap_or_else(PoisonError::into_inner);
        let incoming = if address == self.address { waiting.take() } else { None };
        let listener = SingleListener { address: address.to_owned(), incoming };
        Box::pin(async move { Ok(Box::new(listener) as Box<dyn Listener>) })
    }
}

impl Listener for SingleListener {
    fn accept(&mut self) -> Pending<'_, (Stream, String)> {
        let incoming = self.incoming.take();
        Box::pin(async move {
            match incoming {
                Some(stream) => Ok((Box::new(stream) as Stream, "a visitor".to_owned())),
                None => pending().await,
            }
        })
    }

    fn local_address(&self) -> String {
        self.address.clone()
    }
}
