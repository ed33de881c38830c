//! The properties of a forager's machine that tests can replace.

use std::io;
use std::sync::Arc;

use crate::keeper::{KeeperCommand, KeeperKind};
use crate::process::boot_id;

/// What a forager needs from its machine besides clocks, disk and network.
#[derive(Debug, Clone)]
pub struct Host {
    /// Identifies the current boot. No process from another boot can still be running.
    pub boot_id: Arc<str>,
    /// The kind of keeper that runs the forager's programs.
    pub keeper: KeeperKind,
}

impl Host {
    /// Describes the real machine.
    pub fn this(keeper: KeeperCommand) -> io::Result<Self> {
        Ok(Self { boot_id: boot_id()?.into(), keeper: keeper.into() })
    }
}
