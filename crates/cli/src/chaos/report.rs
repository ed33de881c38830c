//! The outcome of a chaos test, as text, JSON, JUnit XML and HTML.

use std::collections::BTreeSet;

use antfarm_report::{Block, Page, Table, TestCase, TestOutcome, TestSuite};
use serde::Serialize;

use super::document::shell_words;
use super::fault::{Fault, Kind};
use super::inject::Injected;
use crate::escape;
use crate::output::words::{count, listed};
use crate::table;

/// How many of the varying results the text names.
const MAX_NAMED: usize = 5;

#[derive(Serialize)]
pub(super) struct Report {
    pub(super) graph: String,
    pub(super) passed: bool,
    pub(super) seed: u64,
    /// Including the clean ones.
    pub(super) runs: u32,
    pub(super) seconds: f64,
    pub(super) side_effects_examined: bool,
    /// What differed between clean runs, and was not compared.
    pub(super) varying: Vec<String>,
    pub(super) findings: Vec<Finding>,
    pub(super) nodes: Vec<Row>,
    pub(super) trials: Vec<Trial>,
}

/// A run with faults. It passed if there are no differences.
#[derive(Clone, Serialize)]
pub(super) struct Trial {
    pub(super) faults: Vec<Injected>,
    pub(super) differences: Vec<String>,
}

#[derive(Serialize)]
pub(super) struct Finding {
    node: String,
    faults: Vec<Fault>,
    happened: Vec<String>,
    differences: Vec<String>,
    remedy: &'static str,
    /// Repeats the trial.
    command: String,
}

/// What each fault alone did to a node.
#[derive(Default, Serialize)]
pub(super) struct Row {
    pub(super) node: String,
    pub(super) instance: Option<String>,
    pub(super) effects: Option<&'static str>,
    pub(super) faults: Vec<Cell>,
    /// Why it had no faults.
    pub(super) untested: Option<&'static str>,
}

#[derive(Serialize)]
pub(super) struct Cell {
    pub(super) fault: Kind,
    pub(super) outcome: Outcome,
    pub(super) evidence: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Outcome {
    Passed,
    Failed,
    NotTried,
    /// The node's effect class or its placement rules the fault out.
    Impossible,
}

impl Finding {
    pub(super) fn new(node: String, kind: Kind, trial: &Trial) -> Self {
        let faults: Vec<_> = trial.faults.iter().map(|it| it.fault.clone()).collect();
        let happened = trial.faults.iter().map(|it| it.evidence.clone()).collect();
        let command = command(std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()), &faults);
        Self { node, faults, happened, differences: trial.differences.clone(), remedy: kind.remedy(), command }
    }

    fn lines(&self) -> Vec<(&'static str, String)> {
        let happened = self.happened.iter().map(|text| ("what happened", text.clone()));
        let differences = self.differences.iter().map(|text| ("what differed", text.clone()));
        happened
            .chain(differences)
            .chain([("remedy", self.remedy.to_owned()), ("repeat it", self.command.clone())])
            .collect()
    }

    fn text(&self) -> String {
        let lines = self.lines().into_iter().map(|(name, text)| format!("  {name}: {}\n", escape::indented(&text)));
        format!("{}\n{}", self.title(), lines.collect::<String>())
    }

    fn title(&self) -> String {
        let faults: Vec<_> = self.faults.iter().map(Fault::to_string).collect();
        format!("{} does not survive {}", self.node, faults.join(" with "))
    }
}

/// This command line with `faults`, and without the options that choose trials or name reports.
fn command(mut arguments: impl Iterator<Item = String>, faults: &[Fault]) -> String {
    let mut words = vec!["antfarm".to_owned()];
    while let Some(word) = arguments.next() {
        let (name, value) = word.split_once('=').map_or((word.as_str(), None), |(name, value)| (name, Some(value)));
        if !["--fault", "--seed", "--minutes", "--report", "--junit", "--token"].contains(&name) {
            words.push(word);
        } else if value.is_none() {
            arguments.next();
        }
    }
    words.extend(faults.iter().flat_map(|fault| ["--fault".to_owned(), fault.to_string()]));
    shell_words(&words)
}

impl Report {
    /// It explains only the first finding of each node.
    pub(super) fn text(&self) -> String {
        let Table { titles, rows } = self.table();
        let mut table = table::Table::new(&titles);
        for row in rows {
            table.row(row);
        }
        let mut explained = BTreeSet::new();
        let findings: Vec<_> =
            self.findings.iter().filter(|it| explained.insert(&it.node)).map(Finding::text).collect();
        let omitted = (findings.len() < self.findings.len())
            .then(|| "Only the first finding of each node is explained here; its fix may mend the others.".to_owned());
        let table = (!self.nodes.is_empty()).then(|| table.render());
        let end =
            omitted.into_iter().chain(self.notes()).chain([self.verdict()]).map(|line| escape::indented(&line) + "\n");
        table.into_iter().chain(findings).chain([end.collect()]).collect::<Vec<_>>().join("\n")
    }

    pub(super) fn page(&self) -> Page {
        let mut blocks: Vec<_> = self.notes().into_iter().map(Block::Paragraph).collect();
        blocks.extend([Block::Heading("Nodes by fault".to_owned()), Block::Table(self.table())]);
        for finding in &self.findings {
            let rows = finding.lines().into_iter().map(|(name, text)| vec![name.to_owned(), text]).collect();
            blocks.extend([Block::Heading(finding.title()), Block::Table(Table { titles: vec!["", ""], rows })]);
        }
        let row = |trial: &Trial| {
            let joined = |text: fn(&Injected) -> String| trial.faults.iter().map(text).collect::<Vec<_>>().join("; ");
            let outcome =
                if trial.differences.is_empty() { "no difference".to_owned() } else { trial.differences.join("; ") };
            vec![joined(|it| it.fault.to_string()), joined(|it| it.evidence.clone()), outcome]
        };
        let trials =
            Table { titles: vec!["faults", "evidence", "outcome"], rows: self.trials.iter().map(row).collect() };
        blocks.extend([Block::Heading("Trials".to_owned()), Block::Table(trials)]);
        let facts = [
            ("Runs", self.runs.to_string()),
            ("Time", format!("{:.0} s", self.seconds)),
            ("Seed", self.seed.to_string()),
        ];
        Page {
            title: format!("Chaos test of {}", self.graph),
            passed: self.passed,
            problems: self
                .findings
                .iter()
                .map(|it| format!("{}: {}", it.happened.join("; "), it.differences[0]))
                .collect(),
            facts: facts.map(|(name, value)| (name.to_owned(), value)).into(),
            blocks,
        }
    }

    /// Has a case for each finding, for each other cell of the table that applies, and for each other trial that passed.
    pub(super) fn suite(&self) -> TestSuite {
        let case =
            |node: &str, name: String, outcome| TestCase { class: format!("{}.{node}", self.graph), name, outcome };
        let cells = self.cells().filter_map(|(row, cell)| {
            let outcome = match cell.outcome {
                Outcome::Passed => TestOutcome::Passed,
                Outcome::NotTried => TestOutcome::Skipped(cell.evidence.clone()),
                Outcome::Failed | Outcome::Impossible => return None,
            };
            Some(case(&row.node, cell.fault.name().to_owned(), outcome))
        });
        let findings = self.findings.iter().map(|finding| {
            let kinds: Vec<_> = finding.faults.iter().map(|fault| fault.kind.name()).collect();
            case(&finding.node, kinds.join(" and "), TestOutcome::Failed(finding.text()))
        });
        let is_in_table = |trial: &Trial| {
            !self.nodes.is_empty() && matches!(&trial.faults[..], [one] if !one.fault.kind.is_of_cluster())
        };
        let mixes = self.trials.iter().filter(|it| it.differences.is_empty() && !is_in_table(it)).map(|trial| {
            let faults: Vec<_> = trial.faults.iter().map(|it| it.fault.to_string()).collect();
            let missing = trial.faults.iter().find(|it| !it.confirmed);
            let outcome = missing.map_or(TestOutcome::Passed, |it| TestOutcome::Skipped(it.evidence.clone()));
            case("mixes", faults.join(" with "), outcome)
        });
        TestSuite {
            name: format!("antfarm chaos {}", self.graph),
            seconds: self.seconds,
            cases: findings.chain(cells).chain(mixes).collect(),
        }
    }

    fn cells(&self) -> impl Iterator<Item = (&Row, &Cell)> {
        self.nodes.iter().flat_map(|row| row.faults.iter().map(move |cell| (row, cell)))
    }

    fn table(&self) -> Table {
        let word = |cell: &Cell| match cell.outcome {
            Outcome::Passed => "ok",
            Outcome::Failed => "FAILED",
            Outcome::NotTried => "not tried",
            Outcome::Impossible => "-",
        };
        let row = |row: &Row| {
            let words = [row.effects?].into_iter().chain(row.faults.iter().map(word)).map(str::to_owned);
            Some([row.instance.clone()?].into_iter().chain(words).collect())
        };
        let titles = ["node", "effects"].into_iter().chain(Kind::OF_PROGRAMS.map(Kind::name)).collect();
        Table { titles, rows: self.nodes.iter().filter_map(row).collect() }
    }

    /// What the test has not examined.
    fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        let untested =
            self.nodes.iter().filter_map(|row| Some(format!("{} had no faults: {}.", row.node, row.untested?)));
        notes.extend(untested);
        let not_tried = self.cells().filter(|(_, cell)| cell.outcome == Outcome::NotTried);
        let reasons: BTreeSet<_> = if self.nodes.is_empty() {
            self.injected().filter(|it| !it.confirmed).map(|it| (it.fault.kind, &it.evidence)).collect()
        } else {
            not_tried.map(|(_, cell)| (cell.fault, &cell.evidence)).collect()
        };
        notes.extend(reasons.into_iter().map(|(kind, why)| format!("Not tried: {}, because {why}.", kind.name())));
        if !self.varying.is_empty() {
            let varying = listed(&self.varying[..self.varying.len().min(MAX_NAMED)], self.varying.len());
            notes.push(format!("Not compared, because clean runs differ in it: {varying}."));
        }
        if !self.side_effects_examined {
            notes.push("Side effects were not examined. Add --check with a command that does that.".to_owned());
        }
        notes
    }

    fn injected(&self) -> impl Iterator<Item = &Injected> {
        self.trials.iter().flat_map(|trial| &trial.faults)
    }

    fn verdict(&self) -> String {
        let confirmed = |of_cluster| {
            self.injected().filter(|it| it.confirmed && it.fault.kind.is_of_cluster() == of_cluster).count()
        };
        format!(
            "{}. {} in {} and {:.0} s, with {} of programs and {} of the cluster.",
            if self.passed { "PASSED" } else { "FAILED" },
            count(self.findings.len() as u64, "finding"),
            count(self.runs.into(), "run"),
            self.seconds,
            count(confirmed(false) as u64, "fault"),
            confirmed(true)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_keeps_the_options_of_the_graph_and_replaces_those_of_the_search() {
        let given = ["chaos", "g.yaml", "--check", "test -s 'a b'", "--seed=3", "--fault", "lose:a", "--yes"];
        let faults = ["kill:a[1]@5ms".parse().expect("a fault")];
        let expected = r"antfarm chaos g.yaml --check 'test -s '\''a b'\''' --yes --fault 'kill:a[1]@5ms'";
        assert_eq!(command(given.into_iter().map(str::to_owned), &faults), expected);
    }
}
