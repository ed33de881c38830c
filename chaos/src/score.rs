//! `score`: mutation testing. Each planted bug is enabled in turn, and a property checker must catch it.
//!
//! The bugs are in product code, and only a special build can enable them ([`antfarm_planted`]). `score` makes that
//! build and reruns itself in it. Each bug gets its own process, which runs seeds of one test layer until it finds a
//! violation or exhausts its budget. As a control, the same layers must find nothing without a bug.

mod build;
mod catalogue;
mod choice;
mod layer;
mod table;
mod trial;

pub(crate) use choice::ScoreArguments;
pub(crate) use trial::{TrialArguments, trial};

/// Runs the trials and prints the score. A normal build first compiles the build with planted bugs.
pub(crate) fn score(arguments: &ScoreArguments) -> anyhow::Result<()> {
    if cfg!(planted_bugs) { table::score(arguments) } else { build::score(arguments) }
}

#[cfg(test)]
mod tests {
    use antfarm_planted::{Bug, MARK};

    #[test]
    fn shipped_binary_contains_no_planted_bugs() {
        let program = std::fs::read(antfarm_testkit::binary()).expect("it was built");
        let program = String::from_utf8_lossy(&program);
        let holds = |text: &str| program.contains(text);
        assert!(holds("antfarm"), "its texts can be found");
        assert!(!holds(MARK));
        assert!(!Bug::ALL.into_iter().any(|bug| holds(bug.wrong())));
    }
}
