//! `antfarm man`: writes the manual pages.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::{Args, Command, CommandFactory};

use crate::cli::Cli;
use crate::console::Console;
use crate::exit::Exit;

/// Write the manual pages into a directory
///
/// Each command gets one page in section 1, with the same text as its --help. The packages already contain them.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/man.txt"))]
pub(crate) struct Man {
    /// The directory; created if it is missing
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

impl Man {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        let mut root = Cli::command().disable_help_subcommand(true);
        root.build();
        let pages = fs::create_dir_all(&self.directory).and_then(|()| write_pages(&root, &self.directory));
        let pages = pages.with_context(|| format!("cannot write to {}", self.directory.display()))?;
        console.info(&format!("wrote {pages} pages to {}", self.directory.display()));
        Ok(Exit::Done)
    }
}

/// Writes the manual pages of a command and its subcommands, and returns the number of pages.
fn write_pages(command: &Command, directory: &Path) -> std::io::Result<usize> {
    // `clap_mangen` would reflow the examples, so remove them here and append them verbatim below.
    let bare = command.clone().after_long_help(None::<&str>);
    let man =
        clap_mangen::Man::new(bare).source(concat!("Antfarm ", env!("CARGO_PKG_VERSION"))).manual("Antfarm Manual");
    let mut page = Vec::new();
    man.render(&mut page)?;
    page.extend(sections(&command.get_after_long_help().map_or_default(ToString::to_string)).bytes());
    fs::write(directory.join(man.get_filename()), page)?;
    let visible = command.get_subcommands().filter(|one| !one.is_hide_set());
    visible.map(|one| write_pages(one, directory)).chain([Ok(1)]).sum()
}

/// Converts a help text to roff: a line such as `Examples:` starts a section, and the other lines stay as they are.
fn sections(help: &str) -> String {
    let convert = |line: &str| match line.strip_suffix(':') {
        Some(title) if !line.starts_with(' ') => format!(".SH \"{}\"\n.nf\n", title.to_uppercase()),
        Some(_) | None => {
            let line = line.strip_prefix("  ").unwrap_or(line);
            format!(
                "\\&{}\n",
                line.replace('\\', "\\e").replace('-', "\\-").replace('\'', "\\(aq").replace('`', "\\(ga")
            )
        }
    };
    help.lines().map(convert).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_visible_command_gets_a_man_page_with_its_options_and_examples() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        Man { directory: directory.path().to_owned() }.run(&Console::new(false, true)).expect("it can be written");
        let page = fs::read_to_string(directory.path().join("antfarm-queen-run.1")).expect("it was written");
        for text in [r"\-\-log\-format", ".SH \"EXAMPLES\"\n.nf\n\\&antfarm config print queen > queen.toml\n"] {
            assert!(page.contains(text), "{text:?} is not in\n{page}");
        }
        assert!(directory.path().join("antfarm.1").exists() && !directory.path().join("antfarm-keeper.1").exists());
    }
}
