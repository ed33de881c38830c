//! The HTML page of one run: a timeline of faults, leaders and writes, and the write gap of each fault.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_report::{Block, Lane, Mark, Page, Table, Timeline, Tone, format_ms, millis};

use super::occurrence::{Occurrence, at, occurrences, writes};
use super::verdict::Verdict;
use crate::history::{Evidence, QueenStatus, What};

/// Acknowledgements that are closer than this are drawn as one mark.
const WRITE_RESOLUTION: Duration = Duration::from_millis(200);

/// Builds the HTML report of a run. `evidence` can be `None` if the harness failed.
pub(super) fn page(title: String, verdict: &Verdict, evidence: Option<&Evidence>) -> Page {
    let mut facts = vec![("Verdict".to_owned(), verdict.label().to_owned())];
    facts.extend(verdict.tally().map(|tally| ("Contents".to_owned(), tally.to_string())));
    let blocks = evidence.into_iter().flat_map(|evidence| {
        let faults = occurrences(evidence);
        [Block::Timeline(timeline(evidence, &faults)), Block::Table(table(&faults))]
    });
    let problems = verdict.problems();
    Page { title, passed: problems.is_empty(), problems, facts, blocks: blocks.collect() }
}

fn timeline(evidence: &Evidence, faults: &[Occurrence]) -> Timeline {
    let mut lanes = vec![Lane { name: "faults".to_owned(), marks: Vec::new() }];
    for fault in faults {
        let overlaps = lanes[0].marks.last().is_some_and(|previous| previous.time.end > fault.time.start);
        if overlaps && lanes.len() == 1 {
            lanes.push(Lane { name: "concurrent faults".to_owned(), marks: Vec::new() });
        }
        let mark = Mark { time: fault.time.clone(), label: fault.on.clone(), tone: Tone::Fault };
        lanes[usize::from(overlaps)].marks.push(mark);
    }
    lanes.extend(leaderships(evidence));
    lanes.push(Lane { name: "acknowledged writes".to_owned(), marks: acknowledgements(evidence) });
    let gaps = faults.iter().filter_map(|fault| {
        Some(Mark { time: fault.gap.clone()?, label: format_ms(millis(fault.gap_length()?)), tone: Tone::Bad })
    });
    lanes.push(Lane { name: "write gaps".to_owned(), marks: gaps.collect() });
    Timeline { window: Duration::ZERO..evidence.records.last().map_or(Duration::ZERO, at), lanes }
}

/// One timeline row for each queen that led. Each term spans the first to the last poll in which the queen reported
/// leading it.
fn leaderships(evidence: &Evidence) -> impl Iterator<Item = Lane> {
    let mut queens: BTreeMap<u16, BTreeMap<u64, Mark>> = BTreeMap::new();
    for record in &evidence.records {
        let What::Status(QueenStatus { queen, epoch, leads: true, .. }) = record.what else { continue };
        let first = || Mark { time: at(record)..at(record), label: format!("term {epoch}"), tone: Tone::Neutral };
        queens.entry(queen).or_default().entry(epoch).or_insert_with(first).time.end = at(record);
    }
    let lane = |(queen, terms): (u16, BTreeMap<u64, Mark>)| Lane {
        name: format!("queen-{queen} leads"),
        marks: terms.into_values().collect(),
    };
    queens.into_iter().map(lane)
}

fn acknowledgements(evidence: &Evidence) -> Vec<Mark> {
    let mut times: Vec<Duration> = writes(evidence).iter().map(|write| write.acked).collect();
    times.sort_unstable();
    times.dedup();
    let bursts = times.chunk_by(|earlier, later| later.saturating_sub(*earlier) < WRITE_RESOLUTION);
    let mark = |burst: &[Duration]| Mark {
        time: burst[0]..burst[burst.len() - 1],
        label: burst.len().to_string(),
        tone: Tone::Good,
    };
    bursts.map(mark).collect()
}

fn table(faults: &[Occurrence]) -> Table {
    let show = |time| format_ms(millis(time));
    let rows = faults.iter().map(|fault| {
        vec![
            show(fault.time.start),
            show(fault.time.end.saturating_sub(fault.time.start)),
            fault.on.clone(),
            fault.confirmed_by.clone().unwrap_or_else(|| "not confirmed".to_owned()),
            fault.gap_length().map_or_else(|| "none".to_owned(), show),
        ]
    });
    Table { titles: vec!["Start", "Duration", "Fault", "Confirmed by", "Write gap"], rows: rows.collect() }
}
