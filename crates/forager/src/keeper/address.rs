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

/// Addresses the socket through a descriptor of its directory, because the full path may not fit in a socket address.
pub(super) struct Address {
    dir: File,
}

impl Address {
    pub(super) fn in_dir(dir: &Path) -> io::Result<Self> {
        Ok(Self { dir: File::open(dir)? })
    }

    pub(super) async fn connect(&self) -> io::Result<UnixStream> {
        UnixStream::connect(self.path()).await
    }

    /// Binds the socket, replacing one that a previous keeper left.
    pub(super) fn listen(&self) -> io::Result<UnixListener> {
        match fs::remove_file(self.path()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
        UnixListener::bind(self.path())
    }

    fn path(&self) -> PathBuf {
        format!("/proc/self/fd/{}/{SOCKET}", self.dir.as_raw_fd()).into()
    }
}

/// Creates the keeper's directory with mode 0700.
pub(super) fn create_private_dir(dir: &Path) -> Result<(), KeeperError> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(dir);
    let created = created.and_then(|()| fs::set_permissions(dir, Permissions::from_mode(0o700)));
    created.map_err(|source| KeeperError::Folder { folder: dir.to_owned(), source })
}
