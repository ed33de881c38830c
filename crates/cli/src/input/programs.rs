//! Checks that tools' programs are executable before any node needs them.

use std::env;
use std::path::Path;

use antfarm_forager::ProgramOptions;
use rustix::fs::{Access, access};

use crate::input::tools_file::{Tool, invalid_error};

/// Checks that every program can run on this machine, and reports all that cannot. `name` is the tools file.
pub(crate) fn check_all(name: &str, tools: &[Tool]) -> anyhow::Result<()> {
    let mut errors = Vec::new();
    for antfarm_cli_support::Tool { manifest, command, options, .. } in tools.iter().map(|tool| &tool.base) {
        let mut problems = options.unusable_paths();
        if let Some(program) = command.iter().flatten().next() {
            problems.extend(check(program, Some(options)).err().map(|why| format!("command: {why}")));
        } else if *options != ProgramOptions::default() {
            problems.push("command: is missing, but other keys describe how to run it".to_owned());
        }
        errors.extend(problems.iter().map(|problem| format!("tools.{}.{problem}", manifest.name)));
    }
    if errors.is_empty() { Ok(()) } else { Err(invalid_error(name, &errors)) }
}

/// Checks that a program can be run on this machine.
pub(crate) fn check(program: &str, options: Option<&ProgramOptions>) -> Result<(), String> {
    // If the tool sets its own `PATH`, the forager searches that path when it starts the program, so skip the check.
    if !program.contains('/') && options.is_some_and(|options| options.env.contains_key("PATH")) {
        return Ok(());
    }
    find(program).map_err(|why| {
        let words: Vec<&str> = program.split_whitespace().collect();
        if words.len() < 2 || Path::new(program).exists() {
            return why;
        }
        format!("no program is named {program:?}; a command is not split at spaces, so write {words:?}")
    })
}

fn find(program: &str) -> Result<(), String> {
    if !program.contains('/') {
        let path = env::var_os("PATH").unwrap_or_default();
        if env::split_paths(&path).any(|folder| is_program(&folder.join(program))) {
            return Ok(());
        }
        if program.contains(' ') {
            return Err(format!("{program:?} was not found in PATH: write each word as its own element of command"));
        }
        return Err(format!(
            "{program} was not found in PATH: install it, or write ./{program} if it is next to this file"
        ));
    }
    let path = Path::new(program);
    if !path.exists() {
        return Err(format!("{program} does not exist: correct the path"));
    }
    if !is_program(path) {
        return Err(format!("{program} is not executable: chmod +x {program}"));
    }
    Ok(())
}

fn is_program(path: &Path) -> bool {
    path.is_file() && access(path, Access::EXEC_OK).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unusable_program_is_reported_with_a_remedy() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let script = folder.path().join("count");
        let script = script.to_str().expect("UTF-8");
        assert!(find(script).expect_err("it is missing").ends_with(" does not exist: correct the path"));
        std::fs::write(script, "#!/bin/sh\n").expect("a file");
        assert!(find(script).expect_err("it is no program").ends_with(&format!("chmod +x {script}")));
        assert!(find("no-such-program").expect_err("it is missing").contains("./no-such-program"));
        assert_eq!(find("sh"), Ok(()));
        assert_eq!(find("/bin/sh"), Ok(()));
    }
}
