//! The `[[notify]]` tables, each of which names a receiver of notifications.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};

use antfarm_env::proxy::HttpProxy;
use antfarm_model::{Name, Span};
use antfarm_scheduler::{Notice, NoticeKind};
use axum::http::Uri;
use base64::Engine as _;
use serde::{Deserialize, Serialize};

use super::QueenOptions;

const MAX_RECEIVERS: usize = 32;

const MIN_HEARTBEAT: Span = Span::from_secs(1);

/// The shortest key that the Standard Webhooks specification allows.
const MIN_KEY_BYTES: usize = 24;

/// One `[[notify]]` table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Receiver {
    name: Option<String>,
    pub(crate) url: Option<Secret>,
    pub(crate) url_file: Option<PathBuf>,
    pub(crate) secret: Option<Secret>,
    pub(crate) secret_file: Option<PathBuf>,
    pub(crate) format: Format,
    events: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ids: Vec<String>,
    #[serde(with = "super::text::optional_span", skip_serializing_if = "Option::is_none")]
    pub(crate) heartbeat: Option<Span>,
    /// The dashboard's URL.
    pub(crate) link: Option<String>,
    pub(crate) ca: Option<PathBuf>,
    /// The URL of an HTTP proxy.
    proxy: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Format {
    #[default]
    Json,
    Slack,
}

/// Text that no log or error may contain.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Secret(pub(crate) String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

impl Secret {
    /// The error does not quote the text.
    pub(crate) fn url(&self) -> Result<Uri, &'static str> {
        let uri = self.0.trim().parse::<Uri>().ok();
        let uri = uri.filter(|uri| matches!(uri.scheme_str(), Some("http" | "https")) && uri.host() != Some(""));
        match uri {
            Some(uri) if uri.authority().is_some_and(|it| it.as_str().contains('@')) => {
                Err("the URL must not have a user or a password before its host")
            }
            uri => uri.ok_or("the URL must begin with https:// or http://, and a host"),
        }
    }

    pub(crate) fn key(&self) -> Result<Vec<u8>, &'static str> {
        let encoded = self.0.trim().strip_prefix("whsec_");
        let key = encoded.and_then(|text| base64::engine::general_purpose::STANDARD.decode(text).ok());
        key.filter(|key| key.len() >= MIN_KEY_BYTES)
            .ok_or("the secret must be whsec_ and 24 or more bytes in Base64, as from `openssl rand -base64 32`")
    }
}

impl Receiver {
    /// Its `name`, or else the host of its `url`. The configuration has been checked.
    pub(crate) fn name(&self) -> Name {
        self.checked_name().expect("the configuration is valid")
    }

    fn checked_name(&self) -> Option<Name> {
        let host = || Some(self.url.as_ref()?.url().ok()?.host()?.to_owned());
        Name::new(&self.name.clone().or_else(host)?).ok()
    }

    /// Whether it takes events of this kind. A heartbeat's receiver takes none unless it lists them.
    pub(crate) fn takes(&self, kind: NoticeKind) -> bool {
        let is_listed = |events: &Vec<String>| events.iter().any(|pattern| matches(pattern, kind.as_str()));
        self.events.as_ref().map_or(self.heartbeat.is_none(), is_listed)
    }

    /// `ids` restricts only the events about a graph or a schedule. The event that stands for many waiting nodes names
    /// neither, and goes to every receiver, because some of those nodes may be the receiver's.
    pub(crate) fn wants(&self, notice: &Notice) -> bool {
        let mut ids = notice.graph.iter().chain(&notice.schedule).peekable();
        let is_free = self.ids.is_empty() || ids.peek().is_none();
        self.takes(notice.kind) && (is_free || ids.any(|id| self.ids.iter().any(|it| matches(it, id.as_str()))))
    }

    /// The `host:port` of its proxy.
    pub(crate) fn proxy(&self) -> Option<String> {
        HttpProxy::address_of(self.proxy.as_deref()?).ok()
    }

    pub(super) fn resolve_in(&mut self, directory: &Path) {
        for path in [&mut self.url_file, &mut self.secret_file, &mut self.ca].into_iter().flatten() {
            *path = directory.join(&path);
        }
    }

    fn error(&self) -> Option<String> {
        let unknown =
            self.events.iter().flatten().find(|it| !NoticeKind::ALL.iter().any(|kind| matches(it, kind.as_str())));
        if let Some(unknown) = unknown {
            let known = NoticeKind::ALL.map(NoticeKind::as_str).join(", ");
            return Some(format!("no event matches {unknown:?}; the events are {known}"));
        }
        let url = self.url.as_ref().map(Secret::url);
        let is_slack = url.iter().flatten().any(|uri| uri.host() == Some("hooks.slack.com"));
        let is_signed = self.secret.is_some() || self.secret_file.is_some();
        let needs_secret = self.format == Format::Json && NoticeKind::ALL.into_iter().any(|kind| self.takes(kind));
        let rules = [
            (self.url.is_some() == self.url_file.is_some(), "set either url or url_file"),
            (self.secret.is_some() && self.secret_file.is_some(), "set only one of secret and secret_file"),
            (self.checked_name().is_none(), "set name to one word, such as \"team\"; only url gives a default"),
            (is_slack && self.format != Format::Slack, "Slack needs format = \"slack\""),
            (
                needs_secret && !is_signed,
                "JSON is signed, so set secret or secret_file to whsec_ and the output of `openssl rand -base64 32`",
            ),
            (self.heartbeat.is_some_and(|every| every < MIN_HEARTBEAT), "heartbeat must be at least 1s"),
            (
                self.link.as_ref().is_some_and(|link| Secret(link.clone()).url().is_err()),
                "link must begin with https:// or http://",
            ),
        ];
        let invalid = url.and_then(Result::err).or_else(|| self.secret.as_ref()?.key().err());
        let invalid = invalid.or_else(|| HttpProxy::address_of(self.proxy.as_deref()?).err());
        invalid.or_else(|| rules.into_iter().find_map(|(is_broken, error)| is_broken.then_some(error))).map(Into::into)
    }
}

impl QueenOptions {
    /// Adds a receiver of all events. It gets Slack's format if it is Slack, and otherwise JSON that `key` signs.
    /// Returns the secret that the receiver needs, if any.
    #[doc(hidden)]
    pub fn add_receiver(&mut self, url: &str, key: &[u8; 32]) -> Result<Option<String>, &'static str> {
        let url = Secret(url.to_owned());
        let is_slack = url.url()?.host() == Some("hooks.slack.com");
        let secret = (!is_slack).then(|| format!("whsec_{}", base64::engine::general_purpose::STANDARD.encode(key)));
        self.notify.push(Receiver {
            name: Some(format!("webhook-{}", self.notify.len() + 1)),
            url: Some(url),
            secret: secret.clone().map(Secret),
            format: if is_slack { Format::Slack } else { Format::Json },
            ..Receiver::default()
        });
        Ok(secret)
    }

    /// The options for display, with `***` in place of the receivers' URLs and secrets.
    #[doc(hidden)]
    #[must_use]
    pub fn without_webhooks(mut self) -> Self {
        for receiver in &mut self.notify {
            receiver.name = receiver.checked_name().map(|name| name.to_string());
            [&mut receiver.url, &mut receiver.secret].into_iter().flatten().for_each(|it| "***".clone_into(&mut it.0));
        }
        self
    }

    pub(super) fn notify_errors(&self) -> Vec<String> {
        let mut names = BTreeSet::new();
        let errors = (1..).zip(&self.notify).filter_map(|(number, receiver)| {
            let error = receiver.error().or_else(|| {
                let name = receiver.name();
                (!names.insert(name.clone())).then(|| format!("another receiver is named {name} too; set name"))
            })?;
            Some(format!("[[notify]] number {number}: {error}"))
        });
        let too_many = (self.notify.len() > MAX_RECEIVERS)
            .then(|| format!("at most {MAX_RECEIVERS} [[notify]] tables are allowed"));
        errors.chain(too_many).collect()
    }
}

/// Whether `text` matches a pattern in which `*` stands for any characters.
fn matches(pattern: &str, text: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == text };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    let between = text.strip_prefix(start).and_then(|text| text.strip_suffix(end));
    between.and_then(|text| middle.split('*').try_fold(text, |text, part| Some(text.split_once(part)?.1))).is_some()
}

#[cfg(test)]
mod tests {
    use antfarm_model::WallTime;

    use super::*;
    use crate::QueenConfig;

    const SECRET: &str = "secret = 'whsec_MTIzNDU2Nzg5MDEyMzQ1Njc4OTAxMjM0'";

    fn parse(tables: &str) -> Result<QueenOptions, String> {
        let text = format!("{}[[notify]]\n{tables}", QueenConfig::example().print());
        QueenConfig::parse_with_options(&text, &[]).map(|(_, options)| options).map_err(|error| error.to_string())
    }

    #[test]
    fn receivers_round_trip_through_printing_and_are_displayed_without_their_secrets() {
        let tables =
            format!("url = 'https://a.test/hush'\n{SECRET}\n[[notify]]\nname = 'b'\nurl_file = 'f'\nheartbeat = '1m'");
        let (config, options) = (QueenConfig::example(), parse(&tables).expect("it is valid"));
        let printed = config.print_with_options(&options);
        assert_eq!(QueenConfig::parse_with_options(&printed, &[]), Ok((config.clone(), options.clone())));
        let shown = format!("{options:?}{}", config.print_with_options(&options.clone().without_webhooks()));
        assert!(shown.contains("a.test") && !shown.contains("hush") && !shown.contains("whsec_M"), "{shown}");
    }

    #[test]
    fn a_mistaken_receiver_is_refused_without_quoting_its_url() {
        let url = "url = 'https://a.test/hush'";
        for (tables, cause) in [
            (format!("url = 'a.test/hush'\n{SECRET}"), "must begin with https://"),
            (format!("url = 'https://me:hush@a.test'\n{SECRET}"), "user or a password"),
            (url.to_owned(), "JSON is signed"),
            (format!("{url}\nsecret = 'hush'"), "must be whsec_"),
            (format!("{url}\n{SECRET}\nevents = ['graph.fail']"), "the events are graph.failed"),
            (format!("{url}\n{SECRET}\n[[notify]]\n{url}\n{SECRET}"), "number 2: another receiver is named a.test"),
            ("url = 'https://hooks.slack.com/hush'".to_owned(), "Slack needs"),
            (format!("url_file = 'f'\n{SECRET}"), "set name"),
            (format!("{url}\n{SECRET}\nproxy = 'http://me:hush@p.test'"), "proxy must be"),
            (format!("{url}\nevent = 'x'"), "unknown field `event`"),
        ] {
            let error = parse(&tables).expect_err(&tables);
            assert!(error.contains(cause) && !error.contains("hush"), "{error}");
        }
    }

    #[test]
    fn a_table_with_single_brackets_is_explained_without_quoting_its_url() {
        let text = format!("{}[notify]\nurl = 'https://a.test/hush'", QueenConfig::example().print());
        let error = QueenConfig::parse_with_options(&text, &[]).expect_err("it is no list").to_string();
        assert!(error.contains("write [[notify]]") && !error.contains("hush"), "{error}");
    }

    #[test]
    fn the_receiver_in_the_template_is_valid() {
        let template = QueenConfig::example().print();
        let (_, example) = template.split_once("# [[notify]]\n").expect("it has an example");
        assert_eq!(parse(&example.replace("# ", "")).map(|options| options.notify.len()), Ok(1));
    }

    #[test]
    fn patterns_select_events_and_the_ids_of_graphs_or_their_schedules() {
        let tables = "url = 'http://a.test'\nformat = 'slack'\nids = ['etl', 'a*-*z']\n\
                      events = ['graph.*', 'alarm.raised', '*.waiting']";
        let receiver = parse(tables).expect("it is valid").notify.remove(0);
        let wants = |kind, graph: &str, schedule: &str| {
            let (graph, schedule) = (Name::new(graph).ok(), Name::new(schedule).ok());
            receiver.wants(&Notice { graph, schedule, ..Notice::new(kind, WallTime(0), "") })
        };
        assert!(wants(NoticeKind::GraphFailed, "etl-2027", "etl") && wants(NoticeKind::GraphFailed, "ab-z", ""));
        assert!(!wants(NoticeKind::GraphFailed, "etl-2027", "") && !wants(NoticeKind::GraphFailed, "az", ""));
        assert!(wants(NoticeKind::AlarmRaised, "", "") && !wants(NoticeKind::ScheduleLate, "", "etl"));
        assert!(wants(NoticeKind::ApprovalWaiting, "", "") && !wants(NoticeKind::ApprovalWaiting, "other", ""));
    }
}
