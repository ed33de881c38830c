//! Summarizes repeated measurements.

use serde::Serialize;

/// The median, minimum and maximum of several measurements.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub(super) struct Range {
    pub(super) median: f64,
    pub(super) min: f64,
    pub(super) max: f64,
}

impl Range {
    /// Summarizes `measurements`, which must not be empty. For an even count, the median is the upper middle value.
    pub(super) fn of(measurements: impl IntoIterator<Item = f64>) -> Self {
        let mut all: Vec<f64> = measurements.into_iter().collect();
        all.sort_by(f64::total_cmp);
        Self { median: all[all.len() / 2], min: all[0], max: all[all.len() - 1] }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outlier_changes_the_maximum_but_not_the_median() {
        assert_eq!(Range::of([3.0, 1.0, 900.0, 2.0, 4.0]), Range { median: 3.0, min: 1.0, max: 900.0 });
    }
}
