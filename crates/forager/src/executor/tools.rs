//! The tools that a forager offers.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use antfarm_model::{Manifest, Name};
use antfarm_protocol::session::{Command, Files, Task};

use crate::config::{BUILT_IN, ForagerConfig, ForagerOptions, OnMasked, ProgramOptions, Secrets};
use crate::executor::built_in::BuiltIn;
use crate::keeper_level::KeeperLevel;

/// A tool that this forager can run.
#[derive(Debug, Clone)]
pub(crate) enum Tool {
    BuiltIn(BuiltIn),
    Program(Arc<Program>),
}

/// A tool that runs under the keeper.
#[derive(Debug)]
pub(crate) enum Program {
    /// A program that a `[tools.NAME]` table of the configuration defines.
    Configured { command: Vec<String>, options: ProgramOptions },
    /// The shell that executes a node's `run` command.
    Shell { cwd: Option<PathBuf>, install_dir: Option<PathBuf>, secrets: Secrets },
}

impl Program {
    /// Whether the program may receive a submitter's files. A `run` command is the submitter's own code already.
    fn allows_files(&self) -> bool {
        match self {
            Self::Configured { options, .. } => options.allow_files,
            Self::Shell { .. } => true,
        }
    }

    /// Whether an attempt with this command runs in a worker.
    pub(crate) fn is_persistent(&self, command: &Command) -> bool {
        match self {
            Self::Configured { options, .. } => options.persistent,
            Self::Shell { .. } => matches!(command, Command::Worker(_)),
        }
    }

    /// The lowest level of a keeper that can run the program. `argv`, `env` and `allow_files` work at any level,
    /// because the forager handles them.
    fn keeper_level(&self) -> KeeperLevel {
        let Self::Configured { options, .. } = self else { return KeeperLevel::Options };
        if options.persistent || options.on_masked != OnMasked::Warn {
            return KeeperLevel::Workers;
        }
        let mut rest = options.clone();
        rest.argv.clear();
        rest.env.clear();
        rest.allow_files = false;
        if rest == ProgramOptions::default() { KeeperLevel::Plain } else { KeeperLevel::Options }
    }
}

/// The tools by name.
#[derive(Debug)]
pub(crate) struct Tools(BTreeMap<Name, Tool>);

impl Tools {
    /// Builds the tools of a validated configuration, omitting those that need a higher keeper level.
    pub(crate) fn of(
        config: &ForagerConfig,
        options: &ForagerOptions,
        install_dir: Option<PathBuf>,
        keeper: KeeperLevel,
    ) -> Self {
        let built_in = BUILT_IN.iter().filter(|_| config.builtin_tools);
        let built_in = built_in.filter_map(|name| Some((Name::new(name).ok()?, Tool::BuiltIn(BuiltIn::named(name)?))));
        let configured = config.tools.iter().map(|(name, program)| {
            let options = options.programs.get(name).cloned().unwrap_or_default();
            (name.clone(), Program::Configured { command: program.command.clone(), options })
        });
        let shell = options.allow_shell.then(|| {
            (
                Manifest::shell().name,
                Program::Shell { cwd: options.shell_cwd.clone(), install_dir, secrets: options.secrets.clone() },
            )
        });
        let programs = configured.chain(shell).filter_map(|(name, program)| {
            if program.keeper_level() > keeper {
                tracing::warn!(tool = %name, "the keeper is too old for this tool; restart the forager while idle to offer it");
                return None;
            }
            Some((name, Tool::Program(Arc::new(program))))
        });
        Self(built_in.chain(programs).collect())
    }

    pub(crate) fn find(&self, name: &Name) -> Option<&Tool> {
        self.0.get(name)
    }

    pub(crate) fn is_program(&self, task: &Task) -> bool {
        matches!(self.find(&task.tool), Some(Tool::Program(_)))
    }

    pub(crate) fn is_persistent(&self, task: &Task) -> bool {
        matches!(self.find(&task.tool), Some(Tool::Program(program)) if program.is_persistent(&task.command))
    }

    /// The tool's name or the node's script, if the attempt runs in a worker.
    pub(crate) fn worker_name(&self, task: &Task) -> Option<String> {
        match &task.command {
            Command::Worker(worker) => Some(worker.call()?.worker),
            Command::Tool(_) | Command::Script(_) => self.is_persistent(task).then(|| task.tool.to_string()),
        }
    }

    pub(crate) fn has_secrets(&self, task: &Task) -> bool {
        task.options.launch.secrets.as_slice().iter().all(|name| {
            matches!(self.find(&task.tool), Some(Tool::Program(program))
                if matches!(&**program, Program::Shell { secrets, .. } if secrets.has(name)))
        })
    }

    /// The attempt's files. A tool that may not receive files runs without the bundle.
    pub(crate) fn files_of<'a>(&self, task: &'a Task) -> Option<&'a Files> {
        let files = task.options.files.as_ref()?;
        matches!(self.find(&task.tool), Some(Tool::Program(program)) if program.allows_files()).then_some(files)
    }

    /// The names of all tools, sorted.
    pub(crate) fn names(&self) -> Vec<Name> {
        self.0.keys().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::ProtocolLevel;

    use super::*;

    #[test]
    fn a_forager_with_the_keeper_of_an_earlier_release_offers_no_persistent_work() {
        let text = "name = 'f'\ndata_dir = 'd'\nqueens = ['q:1']\nbuiltin_tools = false\n\
                    [tools.t]\ncommand = ['a']\npersistent = true";
        let (config, options) = ForagerConfig::parse_with_options(text).expect("it is valid");
        for (level, is_offered) in [(1, false), (2, false), (4, false), (5, true)] {
            let keeper = KeeperLevel::at_most(level);
            assert_eq!(Tools::of(&config, &options, None, keeper).names().len(), usize::from(is_offered));
            assert_eq!(keeper.protocol_level() >= ProtocolLevel::V3, is_offered, "persistent nodes need level 3");
        }
    }

    #[test]
    fn tool_options_require_keeper_level_2_and_failing_on_a_masked_result_requires_level_5() {
        let level = |keys: &str| {
            let text = format!("name = 'f'\ndata_dir = 'd'\nqueens = ['q:1']\n[tools.t]\ncommand = ['a']\n{keys}");
            let (_, mut options) = ForagerConfig::parse_with_options(&text).expect("it is valid");
            let options = options.programs.pop_first().map_or_default(|(_, options)| options);
            Program::Configured { command: Vec::new(), options }.keeper_level()
        };
        assert_eq!(level("env = { A = 'b' }"), KeeperLevel::Plain);
        assert_eq!(level("cwd = '/w'"), KeeperLevel::Options);
        assert_eq!(level("secret_env = { A = '/s' }\non_masked = 'fail'"), KeeperLevel::Workers);
    }
}
