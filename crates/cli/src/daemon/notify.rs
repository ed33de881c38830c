//! Reports readiness and liveness to a service manager, with the protocol of sd_notify(3).

use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// How long a daemon that executes itself again may take to become ready. The units allow the same for a start.
const RESTART_TIMEOUT: Duration = Duration::from_mins(15);

/// How long a message may wait for room in the service manager's queue.
const SEND_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of liveness checks within one watchdog timeout.
const CHECKS_PER_TIMEOUT: u32 = 4;

/// Reports that the daemon has loaded its data and serves. This also ends an extension of the watchdog.
pub(crate) fn ready() {
    extend_watchdog(Duration::ZERO);
    send("READY=1\nSTATUS=Running");
}

/// Reports that the daemon is going to exit. `status` appears in `systemctl status`.
pub(crate) fn stopping(status: &str) {
    send(&format!("STOPPING=1\nSTATUS={status}"));
}

/// Reports that the daemon is going to execute itself again, and cannot feed the watchdog while it loads its data.
pub(crate) fn restarting() {
    extend_watchdog(RESTART_TIMEOUT);
    send("STATUS=Restarting");
}

/// Adds `extra` to the watchdog's timeout, until the next call of [`ready`].
pub(crate) fn extend_watchdog(extra: Duration) {
    if let Some(timeout) = watchdog_timeout() {
        send(&format!("WATCHDOG_USEC={}", (timeout + extra).as_micros()));
    }
}

/// Feeds the watchdog, if there is one, for as long as `responds` keeps returning.
pub(crate) async fn feed_watchdog(responds: impl AsyncFn()) -> ! {
    let Some(timeout) = watchdog_timeout() else { std::future::pending::<!>().await };
    loop {
        responds().await;
        send("WATCHDOG=1");
        tokio::time::sleep(timeout / CHECKS_PER_TIMEOUT).await;
    }
}

fn watchdog_timeout() -> Option<Duration> {
    let is_ours = std::env::var("WATCHDOG_PID").ok().is_none_or(|pid| pid.parse() == Ok(std::process::id()));
    let micros = std::env::var("WATCHDOG_USEC").ok()?.parse().ok()?;
    (is_ours && micros > 0).then(|| Duration::from_micros(micros))
}

/// A failure does not stop the daemon: if the message matters, the service manager acts on its absence.
fn send(message: &str) {
    let Some(name) = std::env::var_os("NOTIFY_SOCKET").filter(|name| !name.is_empty()) else { return };
    if let Err(error) = send_to(&name, message) {
        tracing::warn!(%error, socket = %name.display(), "cannot notify the service manager");
    }
}

fn send_to(name: &OsStr, message: &str) -> io::Result<()> {
    let address = match name.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(name)?,
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(SEND_TIMEOUT))?;
    socket.send_to_addr(message.as_bytes(), &address).map(drop)
}
