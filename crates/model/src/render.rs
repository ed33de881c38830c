//! Renders arguments by replacing their references with results.

use crate::pointer::PointerIndex;
use crate::{Args, NodeNo, Reference, pointer};

/// Provides the results of nodes while arguments are rendered.
pub trait Results {
    /// The number of instances, if the node is an array.
    fn array(&self, node: NodeNo) -> Option<u32>;

    /// The result of an instance, as JSON text, if it has one. The index of a plain node is 0.
    fn result(&self, node: NodeNo, index: u32) -> Option<&str>;

    /// The pointer index of an instance's result, if one exists. Without it, following a pointer scans the whole
    /// result.
    fn pointer_index(&self, _node: NodeNo, _index: u32) -> Option<&PointerIndex> {
        None
    }
}

/// The value that replaces a reference.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Referent<'a> {
    /// A result or a part of one, as JSON text.
    Text(&'a str),
    /// The list of all results of an array node. Holds only the node's instance count; the results are looked up later.
    List(u32),
}

/// Why arguments could not be rendered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RenderError {
    /// The JSON pointer selects nothing in the node's result.
    #[error("the result of the node has nothing at {pointer:?}, which reference {reference} of the arguments names")]
    MissingPointer {
        /// The index of the failing reference in [`Args::references`].
        reference: usize,
        /// The node whose result was searched.
        node: NodeNo,
        /// The JSON pointer.
        pointer: String,
    },
    /// An instance has no result.
    #[error("instance {index} of the node has no result, which reference {reference} of the arguments names")]
    MissingResult {
        /// The index of the failing reference in [`Args::references`].
        reference: usize,
        /// The referenced node.
        node: NodeNo,
        /// The index of the instance that has no result.
        index: u32,
    },
    /// The rendered text would exceed the limit.
    #[error("the arguments with their results take more than {limit} bytes; refer to smaller parts of the results")]
    TooLarge {
        /// The limit, in bytes.
        limit: usize,
    },
}

/// Returns `json` with every reference replaced by its value. The references must be sorted by position. Never
/// allocates more than twice `max_bytes`.
pub fn render(
    json: &str,
    references: impl IntoIterator<Item = Reference>,
    results: &impl Results,
    max_bytes: usize,
) -> Result<String, RenderError> {
    let mut text = Bounded { text: String::new(), limit: max_bytes };
    let mut done = 0;
    for (number, reference) in references.into_iter().enumerate() {
        let at = reference.at as usize;
        text.push(&json[done..at])?;
        match reference.resolve(number, results)? {
            Referent::Text(value) => text.push(value)?,
            Referent::List(count) => text.push_list(count, |index| reference.result(number, results, index))?,
        }
        done = at + Reference::PLACEHOLDER.len();
    }
    text.push(&json[done..])?;
    Ok(text.text)
}

impl Args {
    /// The arguments as JSON text with every reference replaced by its value; see [`render`].
    pub fn render(&self, results: &impl Results, max_bytes: usize) -> Result<String, RenderError> {
        render(&self.json, self.references.iter().cloned(), results, max_bytes)
    }
}

impl Reference {
    /// The text in [`Args::json`] that marks a reference.
    pub const PLACEHOLDER: &str = "null";

    /// Looks up the referenced value without copying it. `number` is the reference's index in the arguments, for error
    /// messages.
    pub fn resolve<'a>(&self, number: usize, results: &'a impl Results) -> Result<Referent<'a>, RenderError> {
        let node = self.of.node;
        let pointer = self.pointer.as_deref().unwrap_or_default();
        let missing = || RenderError::MissingPointer { reference: number, node, pointer: pointer.to_owned() };
        let part = |index, pointer: &str| {
            let json = self.result(number, results, index)?;
            let indexed = if pointer.is_empty() { None } else { results.pointer_index(node, index) };
            let found = indexed.map_or_else(|| pointer::find(json, pointer), |indexed| indexed.find(json, pointer));
            found.map(Referent::Text).ok_or_else(missing)
        };
        match (self.of.index, results.array(node)) {
            (Some(index), _) => part(index, pointer),
            (None, None) => part(0, pointer),
            (None, Some(count)) => match pointer::split_first(pointer) {
                None => Ok(Referent::List(count)),
                Some((step, rest)) => {
                    let index = pointer::index(&step).and_then(|index| u32::try_from(index).ok());
                    let index = index.filter(|index| *index < count).ok_or_else(missing)?;
                    part(index, rest)
                }
            },
        }
    }

    fn result<'a>(&self, number: usize, results: &'a impl Results, index: u32) -> Result<&'a str, RenderError> {
        let node = self.of.node;
        results.result(node, index).ok_or(RenderError::MissingResult { reference: number, node, index })
    }
}

/// A string buffer that fails instead of growing beyond a limit.
struct Bounded {
    text: String,
    limit: usize,
}

impl Bounded {
    fn push(&mut self, piece: &str) -> Result<(), RenderError> {
        if piece.len() > self.limit - self.text.len() {
            return Err(RenderError::TooLarge { limit: self.limit });
        }
        self.text.push_str(piece);
        Ok(())
    }

    fn push_list<'r>(
        &mut self,
        count: u32,
        result: impl Fn(u32) -> Result<&'r str, RenderError>,
    ) -> Result<(), RenderError> {
        self.push("[")?;
        for index in 0..count {
            if index > 0 {
                self.push(",")?;
            }
            self.push(result(index)?.trim_ascii())?;
        }
        self.push("]")
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::Dependency;

    /// Mock results. Node 0 is a plain node, and node 1 is an array with one instance per result.
    struct Table(BTreeMap<(u32, u32), &'static str>);

    impl Results for Table {
        fn array(&self, node: NodeNo) -> Option<u32> {
            (node.0 == 1).then(|| u32::try_from(self.0.keys().filter(|(node, _)| *node == 1).count()).expect("few"))
        }

        fn result(&self, node: NodeNo, index: u32) -> Option<&str> {
            self.0.get(&(node.0, index)).copied()
        }
    }

    fn table() -> Table {
        let rows = [((0, 0), r#"{"rows": [10, {"a/b": true}]}"#), ((1, 0), "\"zero\""), ((1, 1), " {\"x\":1}\n")];
        Table(rows.into())
    }

    fn args(json: &str, references: &[(u32, Option<u32>, &str)]) -> Args {
        let mut places = json.match_indices("null").map(|(at, _)| u32::try_from(at).expect("short"));
        let references = references.iter().map(|(node, index, pointer)| Reference {
            at: places.next().expect("a place for each reference"),
            of: Dependency { node: NodeNo(*node), index: *index },
            pointer: (!pointer.is_empty()).then(|| (*pointer).into()),
        });
        Args { json: json.into(), references: references.collect() }
    }

    fn render(args: &Args) -> Result<String, RenderError> {
        args.render(&table(), 1_000)
    }

    #[test]
    fn references_are_replaced_by_results() {
        let args = args(
            r#"{"all":null,"row":null,"deep":null,"list":null,"one":null,"x":null}"#,
            &[
                (0, None, ""),
                (0, None, "/rows/0"),
                (0, None, "/rows/1/a~1b"),
                (1, None, ""),
                (1, Some(0), ""),
                (1, None, "/1/x"),
            ],
        );
        let expected =
            r#"{"all":{"rows": [10, {"a/b": true}]},"row":10,"deep":true,"list":["zero",{"x":1}],"one":"zero","x":1}"#;
        assert_eq!(render(&args).as_deref(), Ok(expected));
    }

    #[test]
    fn a_reference_can_be_the_whole_args_value() {
        assert_eq!(render(&args("null", &[(1, None, "")])).as_deref(), Ok(r#"["zero",{"x":1}]"#));
        assert_eq!(render(&args("{}", &[])).as_deref(), Ok("{}"));
    }

    #[test]
    fn the_error_for_a_pointer_that_selects_nothing_names_the_node_and_the_pointer() {
        for (node, pointer) in [(0, "/rows/2"), (1, "/2"), (1, "/x"), (1, "/1/y")] {
            let missing = RenderError::MissingPointer { reference: 0, node: NodeNo(node), pointer: pointer.to_owned() };
            assert_eq!(render(&args("[null]", &[(node, None, pointer)])), Err(missing));
        }
    }

    #[test]
    fn the_error_for_a_reference_to_a_missing_result_names_the_instance() {
        let missing = RenderError::MissingResult { reference: 0, node: NodeNo(1), index: 2 };
        assert_eq!(render(&args("[null]", &[(1, Some(2), "")])), Err(missing));
        let missing = RenderError::MissingResult { reference: 0, node: NodeNo(7), index: 0 };
        assert_eq!(render(&args("[null]", &[(7, None, "")])), Err(missing));
    }

    #[test]
    fn rendering_succeeds_at_the_size_limit_and_fails_one_byte_over() {
        let args = args("[null]", &[(1, Some(0), "")]);
        assert_eq!(args.render(&table(), 8).as_deref(), Ok("[\"zero\"]"));
        assert_eq!(args.render(&table(), 7), Err(RenderError::TooLarge { limit: 7 }));
        assert_eq!(args.render(&table(), 0), Err(RenderError::TooLarge { limit: 0 }));
    }
}
