//! Routes that list, show, drain, undrain, remove and revoke foragers.

pub(crate) mod session;

use antfarm_api::requests::{NoQuery, Page};
use antfarm_api::views::{
    self, BackoffView, ByClass, CommandQuarantine, ForagerList, ForagerResources, ForagerWorkers, HeldView,
    QuarantineView, RevokedForager, RevokedForagerList, ToolQuarantineView,
};
use antfarm_api::{ForagerState, view};
use antfarm_model::{Elapsed, ForagerNo, Name};
use antfarm_protocol::WorkerReport;
use antfarm_scheduler::{AccessCommand, Command, Forager, Liveness, Now, Penalties, Stamp, State};
use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;

use crate::api::Api;
use crate::api::http::extract::{Params, page_limit};
use crate::api::http::problem::Problem;
use crate::convert::{ToApi, label_map};
use crate::sessions::Announcements;

/// Maximum number of open attempts listed for a forager.
const MAX_ATTEMPTS: usize = 1_000;

/// Lists foragers in registration order. The `after` cursor is a forager name.
pub(crate) async fn list(api: Api, Params(page): Params<Page>) -> Result<Json<ForagerList>, Problem> {
    let limit = page_limit(&page)?;
    let liveness = api.shared.published_liveness();
    let announcements = api.shared.sessions.presence.announcements(|_| true);
    let (foragers, next) = api.shared.replica.read(|state| {
        let all: Box<dyn Iterator<Item = &Forager>> = match &page.after {
            Some(after) => Box::new(state.foragers_after(find(state, after)?.no)),
            None => Box::new(state.foragers()),
        };
        let wanted = |forager: &&Forager| {
            page.state.as_deref().is_none_or(|wanted| wanted == shown_state(state, forager).as_str())
        };
        let mut foragers = all.filter(wanted);
        let shown: Vec<&Forager> = foragers.by_ref().take(limit).collect();
        let next = foragers.next().and(shown.last()).map(|last| last.name.to_string());
        Ok::<_, Problem>((
            shown.into_iter().map(|forager| view(state, forager, liveness.as_ref(), &announcements)).collect(),
            next,
        ))
    })?;
    Ok(Json(view!(ForagerList { foragers, next })))
}

pub(crate) async fn show(api: Api, Path(name): Path<String>, _: NoQuery) -> Result<Json<views::Forager>, Problem> {
    api.forager_view(&name).map(Json)
}

pub(crate) async fn drain(api: Api, Path(name): Path<String>, _: NoQuery) -> Result<Json<views::Forager>, Problem> {
    change(&api, &name, |forager| Command::Drain { forager }).await
}

pub(crate) async fn undrain(api: Api, Path(name): Path<String>, _: NoQuery) -> Result<Json<views::Forager>, Problem> {
    change(&api, &name, |forager| Command::Undrain { forager }).await
}

pub(crate) async fn remove(api: Api, Path(name): Path<String>, _: NoQuery) -> Result<StatusCode, Problem> {
    let forager = api.shared.replica.read(|state| find(state, &name).map(|forager| forager.no))?;
    api.propose(Command::RemoveForager { forager }).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(crate) async fn revoke(api: Api, Path(name): Path<String>, _: NoQuery) -> Result<Json<RevokedForager>, Problem> {
    let name = Name::new(&name).map_err(|error| Problem::bad_request(format!("invalid forager name: {error}")))?;
    api.propose(Command::Access(AccessCommand::RevokeForager(name.clone()))).await?;
    let view = api.shared.replica.read(|state| state.revoked_foragers().get_key_value(&name).map(revoked_view));
    view.map(Json).ok_or_else(Problem::outcome_unknown)
}

pub(crate) async fn list_revoked(api: Api, _: NoQuery) -> Json<RevokedForagerList> {
    let revoked = api.shared.replica.read(|state| state.revoked_foragers().iter().map(revoked_view).collect());
    Json(RevokedForagerList { revoked })
}

async fn change(api: &Api, name: &str, command: fn(ForagerNo) -> Command) -> Result<Json<views::Forager>, Problem> {
    let forager = api.shared.replica.read(|state| find(state, name).map(|forager| forager.no))?;
    api.propose(command(forager)).await?;
    api.forager_view(name).map(Json)
}

impl Api {
    fn forager_view(&self, name: &str) -> Result<views::Forager, Problem> {
        let liveness = self.shared.published_liveness();
        let announcements = self.shared.sessions.presence.announcements(|connected| connected.as_str() == name);
        self.shared.replica.read(|state| {
            let forager = find(state, name)?;
            let attempts = forager.attempts().take(MAX_ATTEMPTS).map(|(id, attempt)| {
                let shape = state.graph(id.instance.graph).map(antfarm_scheduler::GraphRecord::shape);
                let node = shape.and_then(|shape| shape.node(id.instance.node));
                HeldView {
                    graph: shape.map_or_default(|shape| shape.graph().id.to_string()),
                    node: node.map_or_default(|node| node.id.to_string()),
                    index: id.instance.index,
                    fence: id.fence.0,
                    started: attempt.started_at.is_some(),
                    cancelled: attempt.cancel.is_some(),
                }
            });
            let mut view = view(state, forager, liveness.as_ref(), &announcements);
            view.attempts = Some(attempts.collect());
            Ok(view)
        })
    }
}

fn find<'a>(state: &'a State, name: &str) -> Result<&'a Forager, Problem> {
    state.forager_named(name).ok_or_else(|| {
        if state.is_forager_revoked(name) {
            return Problem::not_found(format!("the forager name {name} is revoked, and not registered"));
        }
        Problem::not_found(format!(
            "no forager {name:?} has registered, or it was removed: `antfarm forager list` shows the registered ones"
        ))
    })
}

pub(crate) fn shown_state(state: &State, forager: &Forager) -> ForagerState {
    if state.is_forager_revoked(forager.name.as_str()) {
        ForagerState::Revoked
    } else {
        state.forager_state(forager).to_api()
    }
}

fn revoked_view((name, Stamp { at, by }): (&Name, &Stamp)) -> RevokedForager {
    RevokedForager { name: name.to_string(), revoked_at: at.to_string(), revoked_by: by.as_ref().map(Name::to_string) }
}

fn view(
    state: &State,
    forager: &Forager,
    liveness: Option<&(Liveness, Now)>,
    announcements: &Announcements,
) -> views::Forager {
    let announced = announcements.get(&(forager.name.clone(), forager.process)).cloned().unwrap_or_default();
    let elapsed = liveness.map_or_else(|| state.elapsed(), |(_, now)| now.elapsed);
    let penalties = &forager.standing;
    let contact = liveness.and_then(|(liveness, now)| Some((liveness.contacts.get(&forager.no)?, now)));
    let tools = forager.tools.iter().filter_map(|tool| state.tool_name(*tool)).map(ToString::to_string);
    view!(views::Forager {
        name: forager.name.to_string(),
        state: shown_state(state, forager).into(),
        incarnation: forager.incarnation.0,
        slots: forager.slots,
        free_slots: if forager.lost || state.is_forager_revoked(forager.name.as_str()) {
            0
        } else {
            forager.slots.saturating_sub(forager.open_count())
        },
        class_slots: ByClass::new(|class| forager.class_slots[class.index()]),
        prefetch: forager.prefetch,
        open_attempts: ByClass::new(|class| forager.open[class.index()].len() as u64),
        tools: tools.collect(),
        draining: forager.draining,
        rejects: penalties.rejects,
        quarantine: penalties.quarantined_until.map(|until| QuarantineView {
            left_ms: until.since(elapsed).0,
            reason: penalties.last_reject.map(|reason| reason.to_api().into()),
        }),
        tool_quarantines: tool_quarantines(state, penalties, elapsed),
        backoffs: backoffs(state, penalties, elapsed),
        heard_ms_ago: contact.map(|(contact, now)| now.elapsed.since(contact.heard_at).0),
        labels: label_map(state.forager_labels(forager.no)),
        secrets: state.forager_secrets(forager.no).as_slice().to_vec(),
        version: announced.version,
        resources: state.forager_capacity(forager.no).map(|capacity| ForagerResources {
            capacity: (&capacity.resources).into(),
            allocated: (&state.allocated(forager.no)).into(),
            enforcement: capacity.enforcement.as_str().to_owned(),
            reserved_for: state.reserved_for(forager.no),
        }),
        workers: liveness.and(announced.workers).map(|report| {
            let WorkerReport { starting, busy, idle, started, crashed, .. } = *report;
            ForagerWorkers { starting, busy, idle, started, crashed }
        }),
        command_quarantines: command_quarantines(state, penalties, elapsed),
        disk_full: liveness.is_some() && announced.disk.full,
    })
}

fn tool_quarantines(state: &State, penalties: &Penalties, now: Elapsed) -> Vec<ToolQuarantineView> {
    let quarantined = penalties.tools().filter_map(|(tool, penalties)| {
        let left_ms = penalties.quarantined_until?.since(now).0;
        Some(ToolQuarantineView { tool: state.tool_name(tool)?.to_string(), left_ms, failures: penalties.failures })
    });
    quarantined.collect()
}

fn command_quarantines(state: &State, penalties: &Penalties, now: Elapsed) -> Vec<CommandQuarantine> {
    let quarantined = penalties.quarantined_commands().filter_map(|record| {
        let last = record.last_failed();
        let shape = state.graph(last.graph).map(antfarm_scheduler::GraphRecord::shape);
        let node = shape.and_then(|shape| Some(format!("{}/{}", shape.graph().id, shape.node(last.node)?.id)));
        Some(CommandQuarantine { node, left_ms: record.quarantined_until?.since(now).0, failures: record.failures })
    });
    quarantined.collect()
}

fn backoffs(state: &State, penalties: &Penalties, now: Elapsed) -> Vec<BackoffView> {
    let waiting = penalties.backoffs(now).filter_map(|(graph, node, until)| {
        let shape = state.graph(graph)?.shape();
        let (graph, node) = (shape.graph().id.to_string(), shape.node(node)?.id.to_string());
        Some(BackoffView { graph, node, left_ms: until.since(now).0 })
    });
    waiting.collect()
}
