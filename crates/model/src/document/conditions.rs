//! Parses each distinct condition of a document once, for the warnings, the expansion and the compiler.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use antfarm_condition::{Condition, Review, SyntaxError};

use super::Position;

/// The conditions parsed so far, by their text. It keeps no expression, because compiled patterns can be large.
#[derive(Default)]
pub(super) struct Conditions(RefCell<BTreeMap<String, Result<Rc<Uses>, SyntaxError>>>);

/// What a condition reads. Each name has the position of its first use in the condition.
pub(super) struct Uses {
    pub(super) results: Vec<(String, Position)>,
    pub(super) params: Vec<(String, Position)>,
    pub(super) item: bool,
    pub(super) review: Review,
}

impl Conditions {
    pub(super) fn uses(&self, text: &str) -> Result<Rc<Uses>, SyntaxError> {
        let analyze = || Condition::parse_with_review(text).map(|(parsed, review)| Rc::new(Uses::of(&parsed, review)));
        self.0.borrow_mut().entry(text.to_owned()).or_insert_with(analyze).clone()
    }
}

impl Uses {
    fn of(condition: &Condition, review: Review) -> Self {
        let locate = |variable, names: &[String]| {
            names.iter().map(|name| (name.clone(), condition.position_of(variable, name))).collect()
        };
        Self {
            results: locate("results", condition.results()),
            params: locate("params", condition.params()),
            item: condition.uses_item(),
            review,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_condition_is_parsed_only_once() {
        let conditions = Conditions::default();
        let [first, other, again] = ["params.a", "params.b", "params.a"].map(|it| conditions.uses(it).expect(it));
        assert!(Rc::ptr_eq(&first, &again));
        assert_eq!(other.params, [("b".to_owned(), (1, 1))]);
    }
}
