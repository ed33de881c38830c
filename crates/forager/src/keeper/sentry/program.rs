//! Spawns the program of an attempt.

use std::env::set_current_dir;
use std::ffi::CString;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use rustix::fs::{MemfdFlags, memfd_create};
use rustix::process::Pid;

use super::spawner::Spawner;
use crate::attempt::Start;
use crate::keeper::descriptors::Streams;

/// Spawns the program in `dir` as a process group leader, and closes the sentry's pipe ends. The error is for the user.
pub(super) fn spawn(start: Start, dir: &Path, pipes: Streams, spawner: &Spawner) -> Result<Pid, String> {
    let Some(path) = start.command.first() else { return Err("the command is empty".into()) };
    let Streams { stdin, stdout, stderr } = pipes;
    let input = stdin.map_or_else(|| memory_file(&start.input), |pipe| Ok(pipe.into()));
    let input = input.map_err(|error| format!("cannot prepare the program's input: {error}"))?;
    let streams = [input.into(), stdout, stderr];
    // No variable is dropped here, because the forager's names and values contain no NUL.
    let convert = |(name, value): (String, String)| Some((CString::new(name).ok()?, CString::new(value).ok()?));
    let environment = start.environment.into_iter().filter_map(convert).collect();
    let pid = set_current_dir(dir).and_then(|()| spawner.spawn(&start.command, environment, &streams));
    // Staying would only keep the directory's file system busy.
    let _ = set_current_dir("/");
    pid.map_err(|error| describe_spawn_error(path, dir, &error))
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
