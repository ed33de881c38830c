//! What surrounds a process: its clocks, randomness, tasks and network, each replaceable by a test.
//!
//! Queens and foragers name neither `std::time`, nor `tokio::spawn`, nor sockets: they are handed an [`Env`] and a
//! [`Net`]. A simulation hands them others, and one seed then decides everything.

mod env;
mod memory_limit;
mod net;
mod peer;
mod system;
mod tcp;

pub use env::{Env, Environment, Task, Work};
pub use net::{ByteStream, Handshake, Listener, Net, Network, Stream};
pub use peer::{Identity, Peer};
pub use system::{SystemClocks, SystemEnvironment};
pub use tcp::TcpNetwork;
