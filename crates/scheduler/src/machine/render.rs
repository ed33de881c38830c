//! Renders the state as text, for tests and debugging.

use std::fmt::Write as _;

use antfarm_model::CostClass;

use super::State;

impl State {
    /// Renders one line for each forager, graph and instance. Intended for small states.
    pub fn render(&self) -> String {
        let mut text = String::new();
        let core = &self.core;
        let mut line = |args: std::fmt::Arguments<'_>| {
            let _ = text.write_fmt(args); // writing to a String cannot fail
            text.push('\n');
        };
        line(format_args!("applied {} term {} elapsed {}", core.applied.index, core.applied.term, core.elapsed.0));
        for forager in self.foragers() {
            let open: Vec<String> = CostClass::ALL
                .iter()
                .flat_map(|class| &forager.open[class.index()])
                .map(|(id, attempt)| {
                    attempt.cancel.map_or_else(|| format!("{id}"), |cancel| format!("{id} (cancel: {cancel:?})"))
                })
                .collect();
            line(format_args!(
                "forager {} {} slots {}: {}",
                forager.name,
                forager.state().as_str(),
                forager.slots,
                open.join(", ")
            ));
        }
        for graph in core.graphs.values() {
            line(format_args!("graph {} {}", graph.shape().graph().id, graph.state()));
            for (no, node) in graph.shape().nodes() {
                for index in 0..graph.instance_count(no) {
                    let Some(instance) = graph.instance(no, index) else { continue };
                    let state = graph.state_of(instance);
                    let text = instance.text.as_deref().map_or_default(|text| format!(" {text}"));
                    line(format_args!("  {}[{index}] {state}{text}", node.id));
                }
            }
        }
        text
    }
}
