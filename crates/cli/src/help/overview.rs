//! `antfarm --help`: lists the commands in groups, in the order in which a new user needs them.

use std::fmt::Write as _;

use clap::Command;

/// The commands, grouped by purpose.
pub(super) const GROUPS: [(&str, &[&str]); 5] = [
    ("Try it on this machine", &["dev", "chaos", "bench"]),
    ("Graphs", &["check", "submit", "graph", "node", "schedule", "events"]),
    ("Cluster", &["cluster", "forager", "tool", "store", "notify", "token", "drill", "debug"]),
    ("For tool scripts", &["fence"]),
    ("Daemons and utilities", &["queen", "pki", "config", "schema", "completions", "man", "version"]),
];

/// The width of the name column.
const NAME: usize = 13;

/// Makes the top-level help list the commands in groups.
pub(crate) fn grouped(command: Command) -> Command {
    let template = template(&command);
    command.help_template(template)
}

fn template(command: &Command) -> String {
    let heading = command.get_styles().get_header();
    let literal = command.get_styles().get_literal();
    let mut text = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    for (title, names) in GROUPS {
        let _ = writeln!(text, "{heading}{title}:{heading:#}"); // cannot fail
        for name in names {
            let about = command.find_subcommand(name).and_then(Command::get_about);
            let about = about.map_or_default(ToString::to_string);
            let _ = writeln!(text, "  {literal}{name:NAME$}{literal:#}{about}"); // cannot fail
        }
        text.push('\n');
    }
    let _ = write!(text, "{heading}Global options:{heading:#}\n{{options}}{{after-help}}"); // cannot fail
    text
}
