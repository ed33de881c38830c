//! Accepts forager connections on the keeper's Unix socket.

use std::path::Path;
use std::time::Duration;

use antfarm_env::{ByteStream, Env, Stream};
use rustix::process::geteuid;
use tokio::net::UnixStream;
use tokio::sync::mpsc;

use crate::keeper::KeeperError;
use crate::keeper::address::{Address, make_folder};
use crate::keeper::mail::Mail;
use crate::keeper::wire::{Environment, Order};

/// A connection is closed if it sends no attach message within this time.
const GREETS_WITHIN: Duration = Duration::from_secs(1);

/// The delay after a failed `accept`, for example when descriptors run out.
const PAUSE: Duration = Duration::from_millis(100);

/// The connections that have sent an attach message.
pub(super) struct Door(mpsc::Receiver<(Mail<Order>, Environment)>);

impl Door {
    /// Starts listening. The caller must hold the directory's lock.
    pub(super) fn open(env: &Env, folder: &Path) -> Result<Self, KeeperError> {
        make_folder(folder)?;
        let listener = Address::in_folder(folder).and_then(|address| address.listen());
        let listener = listener.map_err(|source| KeeperError::Folder { folder: folder.to_owned(), source })?;
        let (came, comes) = mpsc::channel(1);
        let door_env = env.clone();
        env.spawn(async move {
            loop {
                match listener.accept().await {
                    Ok((stream, _)) => {
                        if let Some(forager) = greet(&door_env, stream).await
                            && came.send(forager).await.is_err()
                        {
                            return;
                        }
                    }
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept connections");
                        tokio::time::sleep(PAUSE).await;
                    }
                }
            }
        });
        Ok(Self(comes))
    }

    /// Accepts connections from a channel instead of a socket, for simulation.
    pub(super) fn led_to(env: &Env, mut comes: mpsc::Receiver<Stream>) -> Self {
        let (came, inside) = mpsc::channel(1);
        let door_env = env.clone();
        env.spawn(async move {
            while let Some(stream) = comes.recv().await {
                if let Some(forager) = hear(&door_env, stream).await
                    && came.send(forager).await.is_err()
                {
                    return;
                }
            }
        });
        Self(inside)
    }

    pub(super) async fn next(&mut self) -> Option<(Mail<Order>, Environment)> {
        self.0.recv().await
    }
}

/// Checks the peer's user and waits for its attach message. Handling one connection at a time is enough, because there
/// is only one forager and a dead one's connection closes at once.
async fn greet(env: &Env, stream: UnixStream) -> Option<(Mail<Order>, Environment)> {
    let peer = stream.peer_cred().ok()?;
    if peer.uid() != geteuid().as_raw() {
        tracing::warn!(user = peer.uid(), "refused a connection from another user's process");
        return None;
    }
    hear(env, stream).await
}

/// Waits for the attach message. Returns `None` on any other message or a timeout.
async fn hear(env: &Env, stream: impl ByteStream) -> Option<(Mail<Order>, Environment)> {
    let mut mail = Mail::open(env, stream);
    match tokio::time::timeout(GREETS_WITHIN, mail.next()).await {
        Ok(Some(Order::Attach { environment })) => Some((mail, environment)),
        Ok(Some(_) | None) | Err(_) => None,
    }
}
