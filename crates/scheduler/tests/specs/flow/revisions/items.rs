//! The items of a literal list keep their results and their idempotency keys wherever a revision puts them.

use antfarm_scheduler::ItemKeys;

use super::specify;
use crate::pipeline::Pipeline;

impl Pipeline {
    fn keys(&self) -> Vec<String> {
        let key = |attempt: antfarm_scheduler::AttemptId| {
            assert!(self.graph().has_computed_keys(attempt.instance.node));
            ItemKeys::default().key(self.graph(), attempt.instance.node, attempt.instance.index).expect("it is short")
        };
        self.cluster.open(crate::pipeline::FORAGER).into_iter().map(key).collect()
    }
}

fn listed(items: &str) -> String {
    format!(
        "on_failure: continue, nodes: {{each: {{tool: work, for_each: {items}, args: {{$item: ''}}}},
            sum: {{tool: work, args: {{$ref: each}}}}}}"
    )
}

#[test]
fn items_are_matched_by_value_and_keep_their_keys() {
    specify(&listed("[a, b, c]"), |p| {
        p.succeed("each[0]", "1").fail("each[1]").fail("each[2]").revise(&listed("[x, c, a]"));
        assert_eq!(p.running(), [r#"each[0] "x""#, r#"each[1] "c""#]);
        assert_eq!(p.keys(), ["g@1/each/0r2", "g@1/each/2"]);
        p.fail("each[0]").succeed("each[1]", "3").revise(&listed("[a, c, x, y]"));
        assert_eq!(p.keys(), ["g@1/each/0r2", "g@1/each/3r3"]);
        assert_eq!(p.succeed("each[2]", "4").succeed("each[3]", "5").running(), ["sum [1,3,4,5]"]);
    });
}

#[test]
fn a_shorter_list_runs_only_what_depends_on_it() {
    specify(&listed("[a, b]"), |p| {
        p.succeed("each[0]", "1").succeed("each[1]", "2").succeed("sum", "3");
        assert_eq!(p.revise(&listed("[b]")).running(), ["sum [2]"]);
        assert_eq!(p.succeed("sum", "2").revise(&listed("[]")).running(), ["sum []"]);
        assert_eq!(p.succeed("sum", "0").revise(&listed("[z]")).running(), [r#"each[0] "z""#]);
    });
}

#[test]
fn a_child_moves_with_its_item() {
    let graph = |items: &str| {
        format!(
            "nodes: {{each: {{for_each: {items}, args: {{k: {{$item: ''}}}}, graph: {{nodes: {{
                a: {{tool: work, args: '{{{{ k }}}}'}}, b: {{tool: work, args: {{$ref: a}}}}}}}}}}}}"
        )
    };
    specify(&graph("[m]"), |p| {
        p.succeed("each.0.a", "1").fail("each.0.b").revise(&graph("[k, m]"));
        assert_eq!(p.running(), ["each.1.b 1", r#"each.0.a "k""#]);
        assert_eq!(p.keys(), ["g@1/each.0.b", "g@1/each.0r2.a"]);
    });
}
