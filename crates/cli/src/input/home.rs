//! Expands a leading `~` in the paths of a configuration or tools file.

use std::path::{Path, PathBuf};

use antfarm_forager::ProgramOptions;

/// Replaces a leading `~` with the home directory. `key` names the setting in errors, and relative paths start at
/// `base`.
///
/// Version 0.1.0 did not expand `~`, and created a directory with that literal name. A path that exists under that
/// directory is left unchanged, so that no data is abandoned.
pub(crate) fn expand(key: &str, path: &mut PathBuf, base: &Path) -> Result<(), String> {
    if !path.as_os_str().as_encoded_bytes().starts_with(b"~") || base.join(&path).exists() {
        return Ok(());
    }
    let shown = path.display();
    let rest = path
        .strip_prefix("~")
        .map_err(|_| format!("{key}: {shown}: only ~/ is expanded; write an absolute path, or ./{shown}"))?;
    let home = std::env::var_os("HOME").map(PathBuf::from).filter(|home| home.is_absolute());
    *path = home.ok_or_else(|| format!("{key}: {shown}: HOME is not set; write an absolute path"))?.join(rest);
    Ok(())
}

/// Like [`expand`], for a tool's program, working directory and secret files.
pub(crate) fn expand_tool(
    tool: &str,
    command: &mut [String],
    options: Option<&mut ProgramOptions>,
    base: &Path,
) -> Result<(), String> {
    if let Some(program) = command.first_mut().filter(|program| program.contains('/')) {
        let mut path = PathBuf::from(&program);
        expand(&format!("tools.{tool}.command"), &mut path, base)?;
        *program = path.to_string_lossy().into_owned();
    }
    let Some(options) = options else { return Ok(()) };
    for (name, path) in &mut options.secret_env {
        expand(&format!("tools.{tool}.secret_env.{name}"), path, base)?;
    }
    options.cwd.iter_mut().try_for_each(|path| expand(&format!("tools.{tool}.cwd"), path, base))
}
