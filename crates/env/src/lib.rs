//! Abstracts the clocks, randomness, tasks and network of a process, so that tests can replace them.
//!
//! Queens and foragers do not use system clocks, `tokio::spawn` or sockets directly. They receive an [`Env`] and a
//! [`Net`]. A simulation passes its own implementations, so that one seed determines the whole run.

mod env;
mod memory_limit;
#[doc(hidden)]
pub mod names;
mod net;
mod peer;
#[doc(hidden)]
pub mod proxy;
mod system;
mod tcp;
#[doc(hidden)]
pub mod tunnel;

pub use env::{Env, Environment, Task, Work};
#[doc(hidden)]
pub use memory_limit::cgroup_memory_limit;
pub use net::{ByteStream, Handshake, Listener, Net, Network, Stream};
pub use peer::{Identity, Peer};
pub use system::{SystemClocks, SystemEnvironment};
pub use tcp::{PROBE_BYTES, TcpNetwork};
