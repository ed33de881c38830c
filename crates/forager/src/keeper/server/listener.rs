//! Accepts forager connections on the keeper's Unix socket.

use std::path::Path;
use std::time::Duration;

use antfarm_env::{ByteStream, Env, Stream};
use rustix::process::geteuid;
use tokio::net::UnixStream;
use tokio::sync::mpsc;

use crate::keeper::KeeperError;
use crate::keeper::address::{self, create_private_dir};
use crate::keeper::channel::Channel;
use crate::keeper::codec::Received;
use crate::keeper::protocol::{Environment, KeeperRequest};
use crate::keeper_level::KeeperLevel;

/// A connection is closed if it sends no attach message within this time.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(1);

/// The delay after a failed `accept`, for example when descriptors run out.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// A forager's connection, with the contents of its attach message.
pub(super) struct Attach {
    pub(super) forager: Channel<Received>,
    pub(super) environment: Environment,
    pub(super) level: KeeperLevel,
}

/// Yields forager connections once they have sent their first message, `Attach`.
pub(super) struct Listener(mpsc::Receiver<Attach>);

impl Listener {
    /// Starts listening. The caller must hold the directory's lock.
    pub(super) fn open(env: &Env, dir: &Path) -> Result<Self, KeeperError> {
        create_private_dir(dir)?;
        let listener = address::listen(dir);
        let listener = listener.map_err(|source| KeeperError::Folder { folder: dir.to_owned(), source })?;
        let (sender, connections) = mpsc::channel(1);
        let task_env = env.clone();
        env.spawn(async move {
            loop {
                match listener.accept().await {
                    Ok((stream, _)) => {
                        if let Some(forager) = authenticate(&task_env, stream).await
                            && sender.send(forager).await.is_err()
                        {
                            return;
                        }
                    }
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept connections");
                        tokio::time::sleep(RETRY_DELAY).await;
                    }
                }
            }
        });
        Ok(Self(connections))
    }

    /// Accepts connections from a channel instead of a socket, for simulation.
    pub(super) fn in_memory(env: &Env, mut connections: mpsc::Receiver<Stream>) -> Self {
        let (sender, attached) = mpsc::channel(1);
        let task_env = env.clone();
        env.spawn(async move {
            while let Some(stream) = connections.recv().await {
                if let Some(forager) = read_attach(&task_env, stream).await
                    && sender.send(forager).await.is_err()
                {
                    return;
                }
            }
        });
        Self(attached)
    }

    pub(super) async fn next(&mut self) -> Option<Attach> {
        self.0.recv().await
    }
}

/// Checks that the peer runs as the same user, and waits for its attach message. Handling one connection at a time is
/// enough, because there is only one forager and a dead forager's connection closes at once.
async fn authenticate(env: &Env, stream: UnixStream) -> Option<Attach> {
    let peer = stream.peer_cred().ok()?;
    if peer.uid() != geteuid().as_raw() {
        tracing::warn!(user = peer.uid(), "refused a connection from another user's process");
        return None;
    }
    read_attach(env, stream).await
}

/// Waits for the attach message. Returns `None` on any other message or a timeout.
async fn read_attach(env: &Env, stream: impl ByteStream) -> Option<Attach> {
    let mut forager = Channel::to_forager(env, stream);
    match tokio::time::timeout(ATTACH_TIMEOUT, forager.next()).await {
        Ok(Some(Ok(KeeperRequest::Attach { environment, level }))) => Some(Attach { forager, environment, level }),
        Ok(Some(_) | None) | Err(_) => None,
    }
}
