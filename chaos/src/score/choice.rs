//! Selects the planted bugs that `score` runs.

use antfarm_planted::Bug;

/// The options of `chaos score`.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct ScoreArguments {
    /// Enable only these planted bugs, such as `M3,M7`.
    #[arg(long, value_delimiter = ',', value_parser = bug, conflicts_with = "rotate")]
    pub(super) bugs: Vec<Bug>,
    /// Enable only this many planted bugs, chosen by the date.
    #[arg(long)]
    pub(super) rotate: Option<usize>,
}

/// Parses a bug number such as `M3`.
pub(super) fn bug(text: &str) -> Result<Bug, String> {
    let number = text.trim_start_matches(['M', 'm']).parse().ok();
    number.and_then(Bug::of_number).ok_or_else(|| format!("{text} is not the number of a planted bug: M1, M2, …"))
}

/// Selects `number` items for a day. The selection advances by `number` items each day and wraps around.
pub(super) fn rotated<T: Copy>(all: &[T], number: usize, day: u64) -> Vec<T> {
    let number = number.min(all.len());
    let first = usize::try_from(day % (all.len() as u64).max(1)).unwrap_or(0) * number;
    all.iter().copied().cycle().skip(first % all.len().max(1)).take(number).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_daily_rotation_advances_through_all_planted_bugs_and_wraps_around() {
        let all = [1, 2, 3, 4, 5];
        assert_eq!(rotated(&all, 2, 0), [1, 2]);
        assert_eq!(rotated(&all, 2, 1), [3, 4]);
        assert_eq!(rotated(&all, 2, 2), [5, 1]);
        assert_eq!(rotated(&all, 9, 3), rotated(&all, 5, 3));
    }

    #[test]
    fn a_planted_bug_is_parsed_from_its_number_and_other_text_is_rejected() {
        assert_eq!(bug("M3"), Ok(Bug::SentBeforeCommit));
        assert!(bug("M0").is_err() && bug("x").is_err());
    }
}
