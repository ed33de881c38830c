//! The scripts from `antfarm completions` work in their shells.

use std::process::{Command as Process, Stdio};

use antfarm_testkit::{Command, Scratch};

fn script(shell: &str) -> String {
    Command::antfarm(["completions", shell]).run().exits(0).stdout
}

/// Loads the completion script in a shell, runs `lines`, and returns the output.
fn run_in(shell: &str, lines: &str) -> String {
    let scratch = Scratch::new();
    let file = scratch.write("script", &format!("{}\n{lines}\n", script(shell)));
    let ran = Process::new(shell).arg(file).stdin(Stdio::null()).output().expect("the shell is installed");
    assert!(ran.status.success(), "{shell}: {}", String::from_utf8_lossy(&ran.stderr));
    String::from_utf8_lossy(&ran.stdout).into_owned()
}

#[test]
fn each_shell_gets_its_own_completion_script() {
    assert!(script("bash").contains("complete "));
    assert!(script("zsh").starts_with("#compdef antfarm"));
    assert!(script("fish").contains("complete -c antfarm"));
}

#[test]
#[ignore = "needs bash"]
fn bash_completes_commands_options_and_values() {
    for (typed, expected) in [
        ("antfarm gra", "graph"),
        ("antfarm graph sh", "show"),
        ("antfarm submit --wa", "--wait"),
        ("antfarm graph list --state succ", "succeeded"),
    ] {
        let words: Vec<&str> = typed.split(' ').collect();
        let (last, before) = (words[words.len() - 1], words[words.len() - 2]);
        let lines = format!(
            "COMP_WORDS=({typed}); COMP_CWORD={}; _antfarm antfarm '{last}' '{before}'; echo \"${{COMPREPLY[@]}}\"",
            words.len() - 1
        );
        assert_eq!(run_in("bash", &lines).trim(), expected, "{typed}");
    }
}

#[test]
#[ignore = "needs zsh"]
fn zsh_defines_the_completion_function() {
    assert_eq!(run_in("zsh", "whence -w _antfarm").trim(), "_antfarm: function");
}

#[test]
#[ignore = "needs fish"]
fn fish_completes_commands() {
    let completed = run_in("fish", "function antfarm; end; complete -C 'antfarm gra'");
    assert!(completed.starts_with("graph"), "{completed}");
}
