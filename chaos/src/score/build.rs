//! Compiles and runs the build with planted bugs, in a separate target directory.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, bail};

use super::ScoreArguments;

/// `RUSTFLAGS` for the build with planted bugs.
const FLAGS: &str = "--cfg tokio_unstable --cfg planted_bugs";

/// The Cargo profile for the build with planted bugs: optimized, with assertions.
const PROFILE: &str = "planted";

/// Builds `chaos` with planted bugs and runs its `score` command.
pub(super) fn score(arguments: &ScoreArguments) -> anyhow::Result<()> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().context("the package is in the workspace")?;
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command.current_dir(root).env("RUSTFLAGS", FLAGS);
    command.args(["run", "--quiet", "--locked", "--profile", PROFILE, "--package", "chaos", "--target-dir"]);
    command.arg(target_folder(root)).args(["--", "score"]);
    if !arguments.bugs.is_empty() {
        let bugs: Vec<String> = arguments.bugs.iter().map(ToString::to_string).collect();
        command.args(["--bugs", &bugs.join(",")]);
    }
    if let Some(number) = arguments.rotate {
        command.args(["--rotate", &number.to_string()]);
    }
    let status = command.status().context("cargo cannot be run")?;
    if !status.success() {
        bail!("the score failed; see the output above");
    }
    Ok(())
}

/// A subdirectory of the normal target directory, so that neither build invalidates the other.
fn target_folder(root: &Path) -> PathBuf {
    let normal = std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root.join("target"), PathBuf::from);
    root.join(normal).join("planted")
}
