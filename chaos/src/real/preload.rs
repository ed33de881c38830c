//! Compiles small C libraries and preloads them into the processes under test.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::system::run;

/// A shared library in a run's directory.
pub(super) struct Preload(PathBuf);

impl Preload {
    /// Compiles `source` into `folder` with `cc`, unless the library is there already.
    pub(super) fn build(folder: &Path, name: &str, source: &str) -> anyhow::Result<Self> {
        let (source_path, library) = (folder.join(format!("{name}.c")), folder.join(format!("{name}.so")));
        if !library.exists() {
            fs::write(&source_path, source)?;
            run(Command::new("cc").args(["-O1", "-shared", "-fPIC", "-o"]).args([&library, &source_path]))?;
        }
        Ok(Self(library))
    }

    /// Adds the library to those that `command` preloads.
    pub(super) fn attach(&self, command: &mut Command) {
        let mut libraries = self.0.clone().into_os_string();
        if let Some((_, Some(others))) = command.get_envs().find(|(name, _)| *name == "LD_PRELOAD") {
            libraries.push(":");
            libraries.push(others);
        }
        command.env("LD_PRELOAD", libraries);
    }
}
