//! The content of a notification, as JSON or as text for a chat.

use std::collections::BTreeMap;

use antfarm_model::{WallTime, failure_cause};
use antfarm_scheduler::{Notice, NoticeKind};
use serde_json::{Value, json};

use crate::config::notify::Format;
use crate::shared::Shared;
use crate::wording::for_display;

/// How many events a summary describes in its text. Its JSON names all.
const MAX_DESCRIBED: usize = 5;

/// One notification.
pub(crate) struct Message {
    /// Every copy of the message has the same.
    pub(super) id: String,
    kind: &'static str,
    at: WallTime,
    text: String,
    /// The dashboard's page, without its host.
    page: String,
    fields: Value,
}

impl Message {
    /// An id for a message that no other queen can send.
    pub(crate) fn random_id(shared: &Shared) -> String {
        format!("{:016x}{:016x}", shared.env.random(), shared.env.random())
    }

    /// A message about no event, such as a test.
    pub(crate) fn plain(shared: &Shared, kind: &'static str, text: &str) -> Self {
        let (id, at) = (Self::random_id(shared), shared.cluster_wall());
        Self { id, kind, at, text: text.to_owned(), page: String::new(), fields: json!({}) }
    }

    pub(crate) fn of_notice(id: String, notice: &Notice) -> Self {
        let mut fields = names(notice);
        fields["cause"] = cause(notice).into();
        let page = match (&notice.graph, &notice.schedule, &notice.subject) {
            (Some(graph), _, Some(node)) => {
                format!("#/graphs/{graph}?node={}", node.replace('[', "%5B").replace(']', "%5D"))
            }
            (_, Some(schedule), _) => format!("#/schedules/{schedule}"),
            _ => String::new(),
        };
        Self { id, kind: notice.kind.as_str(), at: notice.at, text: describe(notice), page, fields }
    }

    /// One message for many notices, each with its id. `dropped` more have left the full outbox.
    pub(crate) fn summary(id: String, notices: &[(String, &Notice)], dropped: u64, now: WallTime) -> Self {
        let mut counts = BTreeMap::<_, u64>::new();
        for (_, notice) in notices {
            *counts.entry(notice.kind.as_str()).or_default() += 1;
        }
        let kinds = counts.iter().map(|(kind, count)| format!("{count} {kind}"));
        let lost = (dropped > 0).then(|| format!("{dropped} older ones that were dropped"));
        let mut lines = vec![format!("Summary of events: {}", kinds.chain(lost).collect::<Vec<_>>().join(", "))];
        // A rare event must not be hidden behind a flood of another kind.
        let mut rarest_first: Vec<&Notice> = notices.iter().map(|(_, notice)| *notice).collect();
        rarest_first.sort_by_key(|notice| counts[notice.kind.as_str()]);
        lines.extend(rarest_first.into_iter().take(MAX_DESCRIBED).map(describe));
        let events = notices.iter().map(|(id, notice)| {
            let mut event = names(notice);
            (event["id"], event["type"]) = (id.as_str().into(), notice.kind.as_str().into());
            event
        });
        let fields = json!({"counts": counts, "dropped": dropped, "events": events.collect::<Value>()});
        let at = notices.last().map_or(now, |(_, notice)| notice.at);
        Self { id, kind: "summary", at, text: lines.join("\n"), page: String::new(), fields }
    }

    /// The request's body. `dashboard` is a URL.
    pub(super) fn body(&self, format: Format, cluster: &str, dashboard: &str) -> String {
        let link = format!("{}/{}", dashboard.trim_end_matches('/'), self.page);
        let body = match format {
            Format::Json => {
                let mut data = self.fields.clone();
                (data["cluster"], data["text"], data["link"]) =
                    (cluster.into(), self.text.as_str().into(), link.into());
                json!({"type": self.kind, "timestamp": self.at.to_string(), "data": data})
            }
            Format::Slack => {
                let text = format!("{cluster}: {}\n{}", inert(&self.text), link.replace('&', "&amp;"));
                json!({"text": text, "mrkdwn": false, "unfurl_links": false, "unfurl_media": false})
            }
        };
        body.to_string()
    }
}

/// The names of what a notice concerns.
fn names(Notice { kind, graph, schedule, subject, .. }: &Notice) -> Value {
    let key = if *kind == NoticeKind::AlarmRaised {
        "alarm"
    } else if *kind == NoticeKind::DrillFailed {
        "drill"
    } else {
        "node"
    };
    let ids = [("graph", graph), ("schedule", schedule)].map(|(key, id)| Some((key, id.as_ref()?.as_str())));
    // The rest of an alarm's subject only tells it from others with that name.
    let subject = subject.as_deref().and_then(|subject| subject.split(' ').next()).map(|subject| (key, subject));
    ids.into_iter().chain([subject]).flatten().collect()
}

/// One line without control characters.
fn cause(notice: &Notice) -> String {
    let is_failure = matches!(notice.kind, NoticeKind::GraphFailed | NoticeKind::DecisionWaiting);
    let text = if is_failure { failure_cause(&for_display(&notice.detail)) } else { notice.detail.to_string() };
    text.replace(char::is_control, " ")
}

fn describe(notice: &Notice) -> String {
    let [graph, schedule] = [&notice.graph, &notice.schedule].map(|id| id.as_ref().map_or("", |id| id.as_str()));
    let subject = notice.subject.as_deref().unwrap_or_default();
    let headline = match notice.kind {
        NoticeKind::GraphFailed if graph.is_empty() => format!("A run of the schedule {schedule} was refused"),
        NoticeKind::GraphFailed => format!("The graph {graph} failed at {subject}"),
        NoticeKind::ScheduleFailing => format!("The schedule {schedule} is failing"),
        NoticeKind::ScheduleLate => format!("The schedule {schedule} is late"),
        NoticeKind::ScheduleRecovered => format!("The schedule {schedule} has recovered"),
        NoticeKind::ApprovalWaiting if graph.is_empty() => "More nodes wait for an approval".to_owned(),
        NoticeKind::DecisionWaiting if graph.is_empty() => "More nodes need a decision".to_owned(),
        NoticeKind::ApprovalWaiting => format!("{graph}/{subject} waits for an approval"),
        NoticeKind::DecisionWaiting => format!("{graph}/{subject} needs a decision"),
        NoticeKind::AlarmRaised => format!("The alarm {subject} is raised"),
        NoticeKind::DrillFailed => format!("The drill {subject} failed"),
    };
    format!("{headline}: {}", cause(notice))
}

/// Escapes Slack's markup. Compatible servers also find mentions and Markdown links in plain text, which a zero-width
/// space prevents.
fn inert(text: &str) -> String {
    let escaped = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    escaped.replace('@', "@\u{200b}").replace("](", "]\u{200b}(")
}

#[cfg(test)]
mod tests {
    use antfarm_model::Name;

    use super::*;

    fn failure(detail: &str) -> Notice {
        let notice = Notice::new(NoticeKind::GraphFailed, WallTime(0), detail);
        Notice { graph: Name::new("etl").ok(), subject: Some("load[3]".into()), ..notice }
    }

    fn body(message: &Message, format: Format) -> Value {
        message.body(format, "prod", "https://q.test/").parse().expect("it is JSON")
    }

    #[test]
    fn a_failure_has_its_cause_and_a_link_to_its_node() {
        let message = Message::of_notice("id".into(), &failure("exit code 1: reading\nerror: no table"));
        let data = json!({
            "cluster": "prod", "graph": "etl", "node": "load[3]", "cause": "exit code 1: error: no table",
            "text": "The graph etl failed at load[3]: exit code 1: error: no table",
            "link": "https://q.test/#/graphs/etl?node=load%5B3%5D",
        });
        let expected = json!({"type": "graph.failed", "timestamp": WallTime(0).to_string(), "data": data});
        assert_eq!(body(&message, Format::Json), expected);
    }

    #[test]
    fn the_notice_for_many_waiting_nodes_names_no_graph() {
        let text = |kind| describe(&Notice::new(kind, WallTime(0), "see the list"));
        assert_eq!(text(NoticeKind::ApprovalWaiting), "More nodes wait for an approval: see the list");
        assert_eq!(text(NoticeKind::DecisionWaiting), "More nodes need a decision: see the list");
    }

    #[test]
    fn a_programs_text_pings_nobody_and_links_nowhere() {
        let message = Message::of_notice("id".into(), &failure("<!channel> <@U1> @here [pay](http://x) \u{1b}[31m"));
        let body = body(&message, Format::Slack);
        let text = body["text"].as_str().expect("it has a text");
        assert!(text.contains("&lt;!channel&gt;"), "{text}");
        assert!(["<", "@here", "@U1", "](", "\u{1b}"].iter().all(|markup| !text.contains(markup)), "{text}");
    }

    #[test]
    fn a_summary_names_every_event_and_describes_the_rarest_first() {
        let (failure, alarm) = (failure("exit code 1"), Notice::new(NoticeKind::AlarmRaised, WallTime(5), "no room"));
        let notices = (0..1_000).map(|number| (number.to_string(), if number == 900 { &alarm } else { &failure }));
        let body = body(&Message::summary("id".into(), &notices.collect::<Vec<_>>(), 7, WallTime(9)), Format::Json);
        let lines: Vec<_> = body["data"]["text"].as_str().expect("it has a text").lines().collect();
        assert_eq!(lines[0], "Summary of events: 1 alarm.raised, 999 graph.failed, 7 older ones that were dropped");
        assert!(lines[1].ends_with("no room") && lines.len() == 1 + MAX_DESCRIBED, "{lines:?}");
        assert_eq!(
            body["data"]["events"][999],
            json!({"id": "999", "type": "graph.failed", "graph": "etl", "node": "load[3]"})
        );
    }
}
