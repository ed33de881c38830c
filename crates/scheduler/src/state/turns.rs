//! The round robin between cost classes: the least recently served class goes first.

use antfarm_model::CostClass;

/// The cost classes, least recently served first.
///
/// If k classes have assignable work, each gets at least one in k of the assignments that it could use: a class that is
/// not served moves forward, and only the served class moves to the back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Turns(pub(crate) [CostClass; CostClass::ALL.len()]);

impl Default for Turns {
    fn default() -> Self {
        Self(CostClass::ALL)
    }
}

impl Turns {
    /// The classes in the order in which to try them.
    pub(crate) fn order(self) -> [CostClass; CostClass::ALL.len()] {
        self.0
    }

    /// Moves a served class to the back.
    pub(crate) fn serve(&mut self, class: CostClass) {
        if let Some(place) = self.0.iter().position(|other| *other == class) {
            self.0[place..].rotate_left(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_served_cost_class_moves_to_the_back_of_the_round_robin() {
        let mut turns = Turns::default();
        turns.serve(CostClass::Io);
        assert_eq!(turns.order(), [CostClass::Cpu, CostClass::Model, CostClass::Io]);
        turns.serve(CostClass::Cpu);
        assert_eq!(turns.order(), [CostClass::Model, CostClass::Io, CostClass::Cpu]);
        turns.serve(CostClass::Cpu);
        assert_eq!(turns.order(), [CostClass::Model, CostClass::Io, CostClass::Cpu]);
    }
}
