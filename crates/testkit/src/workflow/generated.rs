//! Generates workflows with the size, depth and layer widths of real ones.

use serde_json::{Value, json};

use super::Workflow;
use crate::Scratch;

/// The number of tasks at each depth of a workflow, and the number of edges into each depth.
struct Shape {
    name: &'static str,
    tasks: &'static [usize],
    edges: &'static [usize],
}

/// Shapes measured from workflows in the WfCommons WfInstances collection.
const SHAPES: [Shape; 14] = [
    Shape { name: "1000genome", tasks: &[572, 22, 308], edges: &[0, 550, 616] },
    Shape {
        name: "atacseq",
        tasks: &[22, 11, 8, 14, 30, 6, 24, 13, 25, 11, 18, 32, 19, 11, 11, 8, 2],
        edges: &[0, 19, 8, 16, 60, 6, 54, 17, 53, 17, 29, 78, 42, 20, 24, 9, 141],
    },
    Shape { name: "bacass", tasks: &[4, 2, 3, 1, 1], edges: &[0, 2, 4, 5, 3] },
    Shape { name: "blast", tasks: &[1, 40, 2], edges: &[0, 40, 80] },
    Shape { name: "bwa", tasks: &[2, 100, 2], edges: &[0, 200, 200] },
    Shape { name: "cycles", tasks: &[16, 32, 17, 2], edges: &[0, 32, 48, 17] },
    Shape {
        name: "epigenomics",
        tasks: &[6, 420, 420, 420, 420, 6, 1, 1, 1],
        edges: &[0, 420, 420, 420, 420, 420, 6, 1, 1],
    },
    Shape { name: "helloworld", tasks: &[1, 8, 1], edges: &[0, 8, 8] },
    Shape { name: "montage-small", tasks: &[12, 18, 3, 3, 12, 3, 3, 4], edges: &[0, 36, 18, 3, 24, 12, 15, 6] },
    Shape { name: "montage", tasks: &[108, 1890, 3, 3, 108, 3, 3, 4], edges: &[0, 3780, 1890, 3, 216, 108, 111, 6] },
    Shape {
        name: "rnaseq",
        tasks: &[15, 6, 6, 5, 10, 11, 12, 86, 35, 11],
        edges: &[0, 7, 10, 10, 30, 21, 32, 160, 69, 112],
    },
    Shape { name: "seismology", tasks: &[1100, 1], edges: &[0, 1100] },
    Shape {
        name: "soykb",
        tasks: &[5, 5, 5, 5, 5, 5, 50, 11, 1, 2, 2],
        edges: &[0, 5, 5, 5, 5, 10, 50, 100, 10, 2, 2],
    },
    Shape { name: "srasearch", tasks: &[51, 50, 2, 1], edges: &[0, 100, 50, 2] },
];

impl Workflow {
    /// Writes one generated workflow into `scratch`. The largest is `montage`, with 2,122 tasks and 6,114 edges.
    pub fn generate(name: &str, scratch: &Scratch) -> Self {
        let shape =
            SHAPES.iter().find(|shape| shape.name == name).unwrap_or_else(|| panic!("no shape is named {name}"));
        Self::read(&scratch.write(&format!("{name}.json"), &shape.document().to_string()))
    }

    /// Writes all generated workflows into `scratch`.
    pub fn generate_all(scratch: &Scratch) -> Vec<Self> {
        SHAPES.iter().map(|shape| Self::generate(shape.name, scratch)).collect()
    }
}

impl Shape {
    fn document(&self) -> Value {
        let id = |task: usize| format!("task-{task}");
        let mut tasks = Vec::new();
        let mut previous = 0..0;
        for (&width, &edges) in self.tasks.iter().zip(self.edges) {
            // Parents are taken round-robin from the previous layer, and from earlier layers when a task needs more.
            let mut nearest = previous.clone().cycle();
            for position in 0..width {
                let count = edges / width + usize::from(position < edges % width);
                let parents = nearest.by_ref().take(previous.len()).chain((0..previous.start).rev()).take(count);
                tasks.push(json!({"id": id(tasks.len()), "parents": parents.map(id).collect::<Vec<_>>()}));
            }
            previous = previous.end..tasks.len();
        }
        let runs: Vec<_> =
            (0..tasks.len()).map(|task| json!({"id": id(task), "runtimeInSeconds": task % 10})).collect();
        json!({"schemaVersion": "1.5", "workflow": {"specification": {"tasks": tasks}, "execution": {"tasks": runs}}})
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    #[test]
    fn generated_workflows_have_the_specified_number_of_tasks_at_each_depth() {
        for (shape, workflow) in SHAPES.iter().zip(Workflow::generate_all(&Scratch::new())) {
            let mut depths: BTreeMap<_, _> = workflow.nodes().map(|task| (task, 0)).collect();
            for (parent, child) in workflow.links() {
                depths.insert(child, depths[child].max(depths[parent] + 1));
            }
            let distinct: BTreeSet<_> = workflow.links().collect();
            for depth in 0..shape.tasks.len() {
                let tasks = depths.values().filter(|found| **found == depth).count();
                let edges = distinct.iter().filter(|(_, child)| depths[child] == depth).count();
                assert_eq!((tasks, edges), (shape.tasks[depth], shape.edges[depth]), "{} at {depth}", shape.name);
            }
        }
    }
}
