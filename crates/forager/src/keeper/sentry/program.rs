//! Spawns the program of an attempt.

use std::ffi::{CString, OsString};
use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::fs::{MemfdFlags, memfd_create};
use rustix::process::Pid;

use crate::cgroup::AttemptGroup;
use crate::keeper::descriptors::Streams;
use crate::keeper::protocol::Environment;

/// A program that is to be started.
pub(super) struct Program {
    pub(super) command: Vec<String>,
    pub(super) environment: Environment,
    pub(super) dir: PathBuf,
    pub(super) input: String,
    pub(super) pipes: Streams,
    pub(super) group: Option<AttemptGroup>,
}

impl Program {
    /// Spawns the program as a process group leader, and closes the sentry's pipe ends. The error is for the user.
    pub(super) fn spawn(self) -> Result<Pid, String> {
        let Some((path, arguments)) = self.command.split_first() else { return Err("the command is empty".into()) };
        let Streams { stdin, stdout, stderr } = self.pipes;
        let input = stdin.map_or_else(|| memory_file(&self.input), |pipe| Ok(pipe.into()));
        let input = input.map_err(|error| format!("cannot prepare the program's input: {error}"))?;
        let text = |text: CString| OsString::from_vec(text.into_bytes());
        let environment = self.environment.into_iter().map(|(name, value)| (text(name), text(value)));
        let mut program = Command::new(path);
        program.args(arguments).current_dir(&self.dir).process_group(0).env_clear().envs(environment);
        program.stdin(input).stdout(stdout).stderr(stderr);
        let child = program.spawn().map_err(|error| describe_spawn_error(path, &self.dir, &error))?;
        let pid = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
        // The `Child` is not needed, because the sentry reaps all its children with `wait`.
        pid.ok_or_else(|| "the program has an invalid process id".into())
    }
}

/// Puts the input into a memory file. Unlike a pipe, it cannot block the sentry or the program.
fn memory_file(text: &str) -> io::Result<File> {
    let file = File::from(memfd_create("args", MemfdFlags::CLOEXEC)?);
    file.write_all_at(text.as_bytes(), 0)?; // leaves the file offset at 0 for the program
    Ok(file)
}

fn describe_spawn_error(path: &str, dir: &Path, error: &io::Error) -> String {
    // With `.` appended, `metadata` also checks the permission to enter the directory.
    if let Err(error) = dir.join(".").metadata() {
        format!("the working directory {} cannot be used: {error}", dir.display())
    } else if error.kind() == io::ErrorKind::NotFound {
        format!(
            "the program {path} does not exist, or its #! interpreter is missing: correct the tool's `command` in \
             the forager's configuration"
        )
    } else if error.kind() == io::ErrorKind::PermissionDenied {
        format!("the program {path} is not executable: set its x permission (chmod +x)")
    } else {
        format!("the program {path} could not be started: {error}")
    }
}
