//! What a selection of sources leaves out.

use std::fs;

use antfarm_files::Filter;

use crate::{pack, selected, tree};

#[test]
fn sources_leave_out_git_and_what_gitignore_excludes() {
    let root = tree(&[
        ".git/config",
        ".gitignore=# logs\n*.log\n!keep.log\n/top\nbuild/\n!build/back\n",
        "a.log",
        "keep.log",
        "top",
        "build/back",
        "sub/.git=gitdir: ../.git",
        "sub/.gitignore=!b.log\nown\n",
        "sub/b.log",
        "sub/build",
        "sub/own",
        "sub/top",
        "z/own",
    ]);
    assert_eq!(
        selected(root.path(), &["."], Filter::Sources),
        ".gitignore keep.log sub sub/.gitignore sub/b.log sub/build sub/top z z/own"
    );
    assert_eq!(selected(root.path(), &["*.log"], Filter::Sources), "keep.log");
    assert_eq!(selected(root.path(), &["*.log", ".git"], Filter::Everything), ".git .git/config a.log keep.log");
}

#[test]
fn a_pattern_that_selects_only_excluded_files_names_the_rule() {
    let root = tree(&[".git/config", ".gitignore=*.env\nbuild/", "a.env", "build/app"]);
    for (text, expected) in [
        ("a.env", r#""a.env" selects nothing, because "a.env" is excluded by the rule "*.env" in ".gitignore""#),
        ("**/*.env", r#""a.env" is excluded by the rule "*.env" in ".gitignore""#),
        ("build/app", r#""build" is excluded by the rule "build/" in ".gitignore""#),
        (".git", "is excluded by the rule that leaves out .git"),
        ("**/*.py", "matches no file"),
    ] {
        let message = selected(root.path(), &[text], Filter::Sources);
        assert!(message.ends_with(expected), "{message}");
    }
}

#[test]
fn rules_above_the_directory_apply_up_to_the_top_of_its_repository() {
    let root = tree(&[
        ".gitignore=a",
        "repo/.git/",
        "repo/.gitignore=b\n/jobs/x/c\n/scratch",
        "repo/jobs/.gitignore=d",
        "repo/jobs/x/a",
        "repo/jobs/x/b",
        "repo/jobs/x/c",
        "repo/jobs/x/d",
        "repo/scratch/x/b",
    ]);
    assert_eq!(selected(&root.path().join("repo/jobs/x"), &["."], Filter::Sources), "a");
    assert_eq!(selected(&root.path().join("repo/scratch/x"), &["."], Filter::Sources), "b");
}

#[test]
fn gitignore_is_read_as_git_reads_it() {
    let root = tree(&[".gitignore=\u{feff}a\r\nb  \r\n[\r\n{c,d}\r\n{{x\r\n\\#e", "a", "b", "c", "{c,d}", "{{x", "#e"]);
    assert_eq!(selected(root.path(), &["."], Filter::Sources), ".gitignore c");
    let root = tree(&[".gitignore -> rules", "rules=a", "a"]);
    assert_eq!(selected(root.path(), &["a"], Filter::Sources), "a");
}

#[test]
fn a_gitignore_that_cannot_be_applied_is_an_error() {
    let root = tree(&["a"]);
    for (rules, cause) in [(b"\xff\xfea\0".to_vec(), "UTF-16"), (vec![b'\n'; (1 << 20) + 1], "larger than")] {
        fs::write(root.path().join(".gitignore"), rules).expect("a file");
        let message = selected(root.path(), &["a"], Filter::Sources);
        assert!(message.contains(".gitignore") && message.contains(cause), "{message}");
    }
}

#[test]
fn excluded_files_change_neither_the_digest_nor_the_safety_of_a_bundle() {
    let sources = [".gitignore=*.pyc\n.venv", "lib/a.py"];
    let used = tree(&[&sources[..], &["lib/__pycache__/a.pyc", ".venv/python -> /usr/bin/python3"]].concat());
    assert_eq!(pack(used.path()), pack(tree(&sources).path()));
    assert_eq!(selected(used.path(), &["lib/__pycache__"], Filter::Sources), "lib/__pycache__");
}
