//! The keeper's Unix socket, in a directory that only its owner can access.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use tokio::net::{UnixListener, UnixStream};

use crate::keeper::KeeperError;

/// The socket's name in the keeper's directory.
const SOCKET: &str = "socket";

/// Connects to the socket in `dir`.
pub(super) async fn connect(dir: &Path) -> io::Result<UnixStream> {
    let dir = File::open(dir)?;
    UnixStream::connect(socket_path(&dir)).await
}

/// Binds the socket in `dir`, replacing one that a previous keeper left.
pub(super) fn listen(dir: &Path) -> io::Result<UnixListener> {
    let dir = File::open(dir)?;
    match fs::remove_file(socket_path(&dir)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => UnixListener::bind(socket_path(&dir)),
    }
}

/// The socket's path through `/proc/self/fd`, because the full path may not fit in a socket address.
fn socket_path(dir: &File) -> PathBuf {
    format!("/proc/self/fd/{}/{SOCKET}", dir.as_raw_fd()).into()
}

/// Creates the keeper's directory with mode 0700.
pub(super) fn create_private_dir(dir: &Path) -> Result<(), KeeperError> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(dir);
    let created = created.and_then(|()| fs::set_permissions(dir, Permissions::from_mode(0o700)));
    created.map_err(|source| KeeperError::Folder { folder: dir.to_owned(), source })
}
