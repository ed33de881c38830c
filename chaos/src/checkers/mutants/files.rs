//! Mutations of the files and objects in simulated histories.

use super::{Mutant, mutant};
use crate::history::{Line, LineKind, ObjectEvent, What, WorkflowEvent};

pub(super) const MUTANTS: &[Mutant] = &[
    mutant("S40", "a program gets one file of another attempt", |history, random| {
        let has_input = |line: &Line| line.files.as_ref().is_some_and(|files| files.contains_key("out-list/rest"));
        let files = history.any_line(random, has_input).and_then(|line| history.ledger[line].files.as_mut());
        files.and_then(|files| files.get_mut("out-list/rest")).map(|text| text.push('0')).is_some()
    }),
    mutant("S40", "a scheduled program misses its bundle", |history, random| {
        let line = history.any_line(random, |line| line.graph.contains(".schedule") && line.files.is_some());
        line.and_then(|line| history.ledger[line].files.take()).is_some()
    }),
    mutant("S40", "a client gets only some of the files", |history, random| {
        history.change(random, |what| match what {
            What::Workflow { event: WorkflowEvent::Downloaded { files, .. }, .. } => files.pop_first().is_some(),
            _ => false,
        })
    }),
    mutant("S41", "a committed object is deleted", |history, random| {
        let position = history.any(random, |what| matches!(what, What::Object { event: ObjectEvent::Needed { .. } }));
        let Some(What::Object { event: ObjectEvent::Needed { prefix, cluster, applied, .. } }) =
            position.map(|position| history.records[position].what.clone())
        else {
            return false;
        };
        history.push(What::Object { event: ObjectEvent::Deleted { key: prefix + "0", cluster, applied } });
        true
    }),
    mutant("S41", "outputs are committed before they are stored", |history, random| {
        history.change(random, |what| match what {
            What::Object { event: ObjectEvent::Needed { was_stored, .. } } => std::mem::take(was_stored),
            _ => false,
        })
    }),
    mutant("S41", "a cluster deletes another cluster's object", |history, random| {
        history.change(random, |what| {
            let What::Object { event: ObjectEvent::Deleted { cluster, .. } } = what else { return false };
            "other".clone_into(cluster);
            true
        })
    }),
    mutant("S42", "a program that succeeded runs again", |history, random| {
        let is_success =
            |line: &Line| line.graph.starts_with("w4-") && line.event == LineKind::End && line.exit.is_none();
        let Some(end) = history.any_line(random, is_success) else { return false };
        let again = Line { fence: history.ledger[end].fence + 1, ..history.ledger[end].clone() };
        history.ledger.push(again);
        true
    }),
];
