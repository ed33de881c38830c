//! Prints a configuration as TOML, with the effective value, default and bounds of every key.

use std::fmt::Write as _;

use antfarm_model::{MemberId, Name};

use super::check::{find, table};
use super::options::{SECTIONS, TIMEOUTS};
use super::settings::{Bounds, SETTINGS, Setting};
use super::{
    InitialMember, LeaseConfig, LimitsConfig, QueenConfig, QueenOptions, RaftConfig, RetentionConfig, SchedulerConfig,
    StorageConfig,
};

/// Keys that have no default.
const REQUIRED: [&str; 6] = ["id", "cluster_id", "data_dir", "http", "initial_members", "raft.address"];

/// Options that are off unless set to `true`.
const SWITCHES: [&str; 4] = ["tls.allow_plaintext", "auth.enabled", "repair.enabled", "drills.enabled"];

impl QueenConfig {
    /// A single queen on loopback with default settings. `antfarm config print queen` prints this when given no file.
    ///
    /// # Panics
    /// Never.
    pub fn example() -> Self {
        let (http, raft) = ("127.0.0.1:7101".to_owned(), "127.0.0.1:7201".to_owned());
        Self {
            id: MemberId(1),
            cluster_id: Name::new("antfarm").expect("it is a name"),
            data_dir: "queen-1".into(),
            http: http.clone(),
            advertise_http: None,
            advertise_raft: None,
            insecure: false,
            initial_members: vec![InitialMember { id: MemberId(1), http, raft: raft.clone() }],
            join: Vec::new(),
            scheduler: SchedulerConfig::default(),
            lease: LeaseConfig::default(),
            raft: RaftConfig::new(raft),
            storage: StorageConfig::default(),
            limits: LimitsConfig::default(),
            retention: RetentionConfig::default(),
        }
    }

    /// Prints TOML that [`QueenConfig::parse`] accepts, with each key's description, default and bounds as a comment.
    pub fn print(&self) -> String {
        self.print_with_options(&QueenOptions::default())
    }

    /// Like [`QueenConfig::print`], for [`QueenConfig::parse_with_options`].
    pub fn print_with_options(&self, options: &QueenOptions) -> String {
        self.print_except(options, &[])
    }

    /// Like [`QueenConfig::print_with_options`], with the Raft timeouts commented out, so that they are adaptive.
    #[doc(hidden)]
    pub fn print_without_timeouts(&self, options: &QueenOptions) -> String {
        self.print_except(options, &TIMEOUTS)
    }

    fn print_except(&self, options: &QueenOptions, raft_keys: &[&str]) -> String {
        let options = options.table();
        let (values, defaults) = (table(self), table(&Self::example()));
        let mut text = String::new();
        let mut current = None;
        for setting in SETTINGS {
            let (section, name) = match setting.key.split_once('.') {
                Some((section, name)) => (Some(section), name),
                None => (None, setting.key),
            };
            if section != current {
                let header = section.unwrap_or_default();
                let is_set = |key: &String| key.split_once('.').is_some_and(|(of, _)| of == header);
                let comment = if SECTIONS.contains(&header) && !options.keys().any(is_set) { "# " } else { "" };
                let _ = write!(text, "\n{comment}[{header}]\n"); // writing to a String cannot fail
                current = section;
            }
            let default = find(&defaults, setting.key).filter(|_| !REQUIRED.contains(&setting.key));
            let _ = writeln!(text, "# {}{}", setting.description, limits(setting, default));
            let _ = match options.get(setting.key).or(find(&values, setting.key)) {
                Some(value) if section == Some("raft") && raft_keys.contains(&name) => {
                    writeln!(text, "# {name} = {value}")
                }
                Some(value) => writeln!(text, "{name} = {value}"),
                None if SWITCHES.contains(&setting.key) => writeln!(text, "# {name} = true"),
                None if setting.key == "scheduler.order" => writeln!(text, "# {name} = \"fair\""),
                None if setting.key == "retention.failed" => writeln!(text, "# {name} = \"7d\""),
                None if setting.key == "retention.archive" => writeln!(text, "# {name} = \"90d\""),
                None if setting.key == "backup.every" => writeln!(text, "# {name} = \"1h\""),
                None if setting.key == "backup.keep" => writeln!(text, "# {name} = 24"),
                None if setting.key == "repair.interval" => writeln!(text, "# {name} = \"5s\""),
                None if setting.key == "repair.spare_after" => writeln!(text, "# {name} = \"10m\""),
                None if setting.key == "store.url" => writeln!(text, "# {name} = \"s3://bucket/antfarm\""),
                None if setting.key == "allowed_hosts" => writeln!(text, "# {name} = [\"antfarm.example.com\"]"),
                None => writeln!(text, "# {name} = \"\""),
            };
        }
        if let Some(receivers) = options.get("notify") {
            let _ = write!(text, "\n{}", toml::Table::from_iter([("notify".to_owned(), receivers.clone())]));
        } else {
            text.push_str(EXAMPLE_RECEIVER);
        }
        text
    }
}

const EXAMPLE_RECEIVER: &str = r#"
# A webhook that is told of failed graphs, late schedules, approvals and alarms. Give all queens the same ones.
# [[notify]]
# name = "team"
# url_file = "slack-url"
# format = "slack"
"#;

fn limits(setting: &Setting, default: Option<&toml::Value>) -> String {
    let default = default.map(|value| format!("default {value}"));
    let bounds = match setting.bounds {
        Bounds::Unbounded | Bounds::Number(_, u64::MAX) => None,
        Bounds::Span(min, max) | Bounds::Size(min, max) => Some(format!("from {min} to {max}")),
        Bounds::Number(min, max) => Some(format!("from {min} to {max}")),
    };
    let parts: Vec<String> = default.into_iter().chain(bounds).collect();
    if parts.is_empty() { String::new() } else { format!(" ({})", parts.join("; ")) }
}
