//! A one-to-one mapping from former numbers to new ones, stored as ranges.

use crate::collections::allocated;

/// Consecutive numbers that stay consecutive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Moved {
    pub(crate) from: u32,
    pub(crate) to: u32,
    pub(crate) len: u32,
}

/// Maps numbers in both directions, in O(log ranges).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Renumbering {
    by_new: Vec<Moved>,
    by_former: Vec<Moved>,
}

impl Renumbering {
    /// The mapping in which the new numbers, from 0, had these former ones.
    pub(crate) fn of(former: impl Iterator<Item = Option<u32>>) -> Self {
        let mut ranges: Vec<Moved> = Vec::new();
        for (to, from) in (0..).zip(former).filter_map(|(to, from)| Some((to, from?))) {
            match ranges.last_mut().filter(|last| (last.from + last.len, last.to + last.len) == (from, to)) {
                Some(last) => last.len += 1,
                None => ranges.push(Moved { from, to, len: 1 }),
            }
        }
        Self::from_ranges(ranges)
    }

    /// Reverses [`Self::ranges`].
    pub(crate) fn from_ranges(mut by_new: Vec<Moved>) -> Self {
        by_new.shrink_to_fit();
        let mut by_former = by_new.clone();
        by_former.sort_by_key(|range| range.from);
        Self { by_new, by_former }
    }

    pub(crate) fn ranges(&self) -> &Vec<Moved> {
        &self.by_new
    }

    pub(crate) fn forward(&self, former: u32) -> Option<u32> {
        follow(&self.by_former, former, |range| (range.from, range.to))
    }

    pub(crate) fn back(&self, new: u32) -> Option<u32> {
        follow(&self.by_new, new, |range| (range.to, range.from))
    }

    pub(crate) fn bytes(&self) -> usize {
        size_of::<Self>() + 2 * allocated(size_of_val(&*self.by_new))
    }
}

/// `starts` gives a range's start on the side by which `ranges` are sorted, and on the other side.
fn follow(ranges: &[Moved], number: u32, starts: fn(&Moved) -> (u32, u32)) -> Option<u32> {
    let range = ranges[..ranges.partition_point(|range| starts(range).0 <= number)].last()?;
    let (here, there) = starts(range);
    there.checked_add(Some(number.checked_sub(here)?).filter(|offset| *offset < range.len)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renumbering_maps_in_both_directions_and_joins_neighbours() {
        let former = [Some(4), Some(5), None, Some(0), Some(1), Some(3)];
        let mapping = Renumbering::of(former.into_iter());
        assert_eq!(mapping.ranges().len(), 3);
        assert!((0..7).map(|new| mapping.back(new)).eq(former.into_iter().chain([None])));
        assert!((0..7).map(|old| mapping.forward(old)).eq([Some(3), Some(4), None, Some(5), Some(0), Some(1), None]));
    }
}
