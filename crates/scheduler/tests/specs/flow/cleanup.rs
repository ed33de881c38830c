//! A cancellation with clean-up runs the nodes with `when: always`, and nothing else.

use antfarm_scheduler::Command;

use super::specify;
use crate::pipeline::GRAPH;

const JOB: &str = "on_cancel: cleanup, nodes: {
    work: {tool: work}, next: {tool: work, after: work},
    tidy: {tool: work, when: always, after: next}, alert: {tool: work, when: failure}}";

fn cancel(cleanup: bool) -> Command {
    Command::Cancel { graph: GRAPH, cleanup: Some(cleanup) }
}

#[test]
fn clean_up_starts_after_the_cancelled_attempts_have_stopped() {
    specify(JOB, |p| {
        p.command(Command::PauseGraph { graph: GRAPH }).expect("it runs");
        p.command(Command::Cancel { graph: GRAPH, cleanup: None }).expect("it is paused");
        assert_eq!(p.running(), ["work"]);
        assert_eq!(p.confirm_cancel("work").running(), ["tidy"]);
        p.command(Command::Cancel { graph: GRAPH, cleanup: None }).expect("a repeat changes nothing");
        assert_eq!(p.fail("tidy").states(), "cancelled: work=cancelled next=cancelled tidy=failed alert=cancelled");
        assert!(
            p.retry(None)
                .succeed("work", "0")
                .succeed("next", "0")
                .succeed("tidy", "0")
                .states()
                .starts_with("succeeded")
        );
    });
}

#[test]
fn a_cancellation_without_clean_up_stops_one_that_has_begun() {
    specify(JOB, |p| {
        p.command(cancel(true)).expect("it runs");
        p.confirm_cancel("work").command(cancel(false)).expect("it cleans up");
        assert_eq!(p.states(), "cancelled: work=cancelled next=cancelled tidy=cancelled alert=cancelled");
    });
}

#[test]
fn children_clean_up_before_their_parents() {
    let graph = "nodes: {
        sub: {graph: {nodes: {a: {tool: work}, undo: {tool: work, when: always}}}},
        tidy: {when: always, graph: {nodes: {x: {tool: work}, y: {tool: work, after: x}}}}}";
    specify(graph, |p| {
        p.command(cancel(true)).expect("it runs");
        assert_eq!(p.confirm_cancel("sub.a").running(), ["sub.undo"]);
        assert!(
            p.succeed("sub.undo", "0")
                .succeed("tidy.x", "0")
                .succeed("tidy.y", "0")
                .states()
                .starts_with("cancelled: sub=cancelled tidy=succeeded")
        );
    });
}
