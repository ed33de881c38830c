//! A graph's attempts by forager and time, summarized when there are too many to list.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use antfarm_api::AttemptState;
use antfarm_api::requests::TimelineQuery;
use antfarm_api::views::{Timeline, TimelineAttempt, TimelineEpoch, TimelineForager};
use antfarm_model::{Epoch, Fence, ForagerNo, GraphNo, WallTime};
use antfarm_scheduler::{Instance, State};
use axum::Json;
use axum::extract::Path;

use super::snapshot::{GraphSnapshot, NodeRef};
use crate::api::Api;
use crate::api::http::extract::Params;
use crate::api::http::problem::Problem;
use crate::convert::ToApi;

/// The epoch and assignment time for each fence with open attempts. Attempts with the same fence were assigned in one
/// log entry, so they share both values.
type Assignments = BTreeMap<Fence, (Epoch, WallTime)>;

pub(crate) async fn show(
    api: Api,
    Path(id): Path<String>,
    Params(query): Params<TimelineQuery>,
) -> Result<Json<Timeline>, Problem> {
    let current = api.shared.replica.read(|state| {
        let snapshot = GraphSnapshot::of(state, &id)?;
        let open = assignments(state, snapshot.graph.no);
        Ok::<_, Problem>((snapshot, open, state.wall()))
    });
    let (snapshot, open, wall) = match current {
        Ok(current) => current,
        Err(_) => (api.find_archived(&id).await?, Assignments::new(), WallTime(0)),
    };
    let now = wall.max(WallTime(api.shared.env.wall_ms()));
    let first_ms = snapshot.graph.submitted_at.0;
    let last_ms = snapshot.graph.finished_at.map_or(now, |(at, _)| at).0.max(first_ms + 1);
    let start_ms = query.from_ms.unwrap_or(0).clamp(first_ms, last_ms - 1);
    let end_ms = query.to_ms.unwrap_or(u64::MAX).clamp(start_ms + 1, last_ms);
    // A clock correction can put attempts outside the graph's start and end, so filter only by the bounds in the query.
    let is_wanted = move |bar: &Bar| {
        query.to_ms.is_none_or(|to| bar.assigned_ms <= to)
            && query.from_ms.zip(bar.closed_ms).is_none_or(|(from, closed)| closed >= from)
    };
    let view = api.build_view(snapshot, move |snapshot| {
        let bars = snapshot.instances().flat_map(|(node_ref, instance)| bars(node_ref, instance, &open));
        timeline(snapshot, bars.filter(is_wanted), start_ms, end_ms)
    });
    Ok(Json(view.await))
}

fn assignments(state: &State, graph: GraphNo) -> Assignments {
    let mut assignments = Assignments::new();
    for (id, forager) in state.open_attempts(graph) {
        if !assignments.contains_key(&id.fence)
            && let Some(attempt) = state.forager(forager).and_then(|forager| forager.attempt(id))
        {
            assignments.insert(id.fence, (attempt.epoch, attempt.times.assigned_at));
        }
    }
    assignments
}

/// An open or closed attempt, drawn as one bar of the timeline.
struct Bar {
    node_ref: NodeRef,
    number: u32,
    forager: ForagerNo,
    epoch: Epoch,
    state: AttemptState,
    assigned_ms: u64,
    closed_ms: Option<u64>,
}

fn bars<'a>(node_ref: NodeRef, instance: &'a Instance, open: &'a Assignments) -> impl Iterator<Item = Bar> + 'a {
    let closed = instance.closed.iter().map(|attempt| {
        let times = (attempt.times.assigned_at, Some(attempt.closed_at));
        (attempt.forager, attempt.epoch, attempt.ending.to_api(), times)
    });
    let running = instance.open.iter().filter_map(|attempt| {
        let (epoch, assigned_at) = open.get(&attempt.fence)?;
        Some((attempt.forager, *epoch, AttemptState::Open, (*assigned_at, None)))
    });
    let older: u32 = instance.older.iter().flat_map(|older| older.endings()).map(|(_, count)| count).sum();
    closed.chain(running).zip(older + 1..).map(move |((forager, epoch, state, (assigned, closed)), number)| Bar {
        node_ref,
        number,
        forager,
        epoch,
        state,
        assigned_ms: assigned.0,
        closed_ms: closed.map(|closed| closed.0),
    })
}

/// One forager's row of the timeline.
#[derive(Default)]
struct Row {
    total: u64,
    load: Load,
    listed: Vec<TimelineAttempt>,
}

fn timeline(snapshot: &GraphSnapshot, bars: impl Iterator<Item = Bar>, start_ms: u64, end_ms: u64) -> Timeline {
    let mut rows: BTreeMap<ForagerNo, Row> = BTreeMap::new();
    let mut epochs: BTreeMap<Epoch, u64> = BTreeMap::new();
    let (mut ordinary, mut notable) = (Vec::new(), Vec::new());
    for bar in bars {
        let row = rows.entry(bar.forager).or_default();
        row.total += 1;
        let offsets = [bar.assigned_ms, bar.closed_ms.unwrap_or(end_ms)].map(|ms| ms.saturating_sub(start_ms));
        row.load.add(offsets, end_ms - start_ms);
        epochs.entry(bar.epoch).and_modify(|first| *first = bar.assigned_ms.min(*first)).or_insert(bar.assigned_ms);
        let is_ordinary = bar.number == 1 && [AttemptState::Succeeded, AttemptState::Open].contains(&bar.state);
        let kept = if is_ordinary { &mut ordinary } else { &mut notable };
        if kept.len() < Timeline::MAX_ATTEMPTS {
            kept.push(bar);
        }
    }
    let total_attempts: u64 = rows.values().map(|row| row.total).sum();
    let summarized = total_attempts > Timeline::MAX_ATTEMPTS as u64;
    if !summarized {
        notable.append(&mut ordinary);
    }
    notable.sort_by_key(|bar| bar.assigned_ms);
    for Bar { node_ref, number, forager, epoch, state, assigned_ms, closed_ms } in notable {
        let attempt =
            TimelineAttempt { id: snapshot.name(node_ref), number, epoch: epoch.0, state, assigned_ms, closed_ms };
        rows.entry(forager).or_default().listed.push(attempt);
    }
    let total_foragers = rows.len() as u64;
    let mut rows: Vec<_> = rows.into_iter().collect();
    rows.sort_by_key(|(_, row)| Reverse(row.total));
    let forager = |(number, row): (ForagerNo, Row)| TimelineForager {
        name: snapshot.forager(number),
        total_attempts: row.total,
        attempts: row.listed,
        load: if summarized { row.load.means(end_ms - start_ms) } else { Vec::new() },
    };
    let mut foragers: Vec<_> = rows.into_iter().take(Timeline::MAX_FORAGERS).map(forager).collect();
    foragers.sort_by(|a, b| a.name.cmp(&b.name));
    let epochs =
        epochs.into_iter().map(|(epoch, first_assigned_ms)| TimelineEpoch { epoch: epoch.0, first_assigned_ms });
    Timeline { start_ms, end_ms, total_attempts, total_foragers, summarized, foragers, epochs: epochs.collect() }
}

/// The total time that attempts were open in each interval of a timeline. Times are milliseconds multiplied by
/// [`Timeline::INTERVALS`], so that interval boundaries are integers.
struct Load([u64; Timeline::INTERVALS]);

impl Default for Load {
    fn default() -> Self {
        Self([0; Timeline::INTERVALS])
    }
}

impl Load {
    fn add(&mut self, offsets_ms: [u64; 2], duration_ms: u64) {
        let [from, to] = offsets_ms.map(|ms| ms.min(duration_ms).saturating_mul(Timeline::INTERVALS as u64));
        let first = from / duration_ms;
        let slots = self.0.iter_mut().skip(usize::try_from(first).unwrap_or(usize::MAX));
        for (slot, start) in slots.zip((first..).map(|number| number * duration_ms).take_while(|start| *start < to)) {
            *slot = slot.saturating_add(to.min(start + duration_ms).saturating_sub(from.max(start)));
        }
    }

    #[expect(clippy::cast_precision_loss, reason = "the means are only drawn")]
    fn means(&self, duration_ms: u64) -> Vec<f32> {
        self.0.iter().map(|open| (*open as f32 / duration_ms as f32 * 100.0).round() / 100.0).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeline_load_is_the_mean_number_of_open_attempts_in_each_interval() {
        let mut load = Load::default();
        for offsets in [[0, 1_200], [5, 25], [1_195, 9_999], [30, 30], [50, 40], [5_000, 6_000]] {
            load.add(offsets, 1_200);
        }
        let means = load.means(1_200);
        assert_eq!(means[..6], [1.5, 2.0, 1.5, 1.0, 1.0, 1.0]);
        assert_eq!(means[118..], [1.0, 1.5]);
    }
}
