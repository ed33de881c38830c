//! An approval waits without a slot for one answer, which is its result.

use antfarm_scheduler::{AccessCommand, Command, Pending, Refusal, Reply};

use super::specify;
use crate::cluster::name;
use crate::pipeline::GRAPH;

const RELEASE: &str = "nodes: {
    build: {tool: work},
    ok: {approval: {prompt: Ship it}, after: build, deadline: 60s},
    ship: {tool: work, args: {$ref: ok}}}";

#[test]
fn the_value_is_the_result_and_only_the_first_answer_counts() {
    specify(RELEASE, |p| {
        assert!(p.succeed("build", "0").running().is_empty());
        assert_eq!(p.cluster.state.pending_count(Pending::Approval, Some(GRAPH)), 1);
        assert!(p.explain("ok").starts_with("needs_approval: it waits for approval: Ship it"));
        assert_eq!(p.answer("ok", Some("7")), Ok(Reply::Decided { new: true }));
        assert_eq!(p.wait(1).answer("ok", Some("7")), Ok(Reply::Decided { new: false }));
        assert!(matches!(p.answer("ok", None), Err(Refusal::AlreadyAnswered { approved: true, .. })));
        assert_eq!(
            (p.running(), p.cluster.state.pending_count(Pending::Approval, Some(GRAPH))),
            (vec!["ship 7".to_owned()], 0)
        );
        assert_eq!(p.answer("ship", None), Err(Refusal::NotAnApproval));
    });
}

#[test]
fn an_early_answer_waits_for_the_dependencies_and_survives_a_retry() {
    specify(RELEASE, |p| {
        p.answer("ok", Some("7")).expect("it is kept");
        assert_eq!(p.running(), ["build"]);
        assert_eq!(p.fail("build").retry(None).succeed("build", "0").running(), ["ship 7"]);
        assert!(
            p.succeed("ship", "0").retry(Some("build")).succeed("build", "1").running().is_empty(),
            "a new build needs a new approval"
        );
    });
}

#[test]
fn a_rejection_fails_the_node_and_a_retry_asks_again() {
    specify(RELEASE, |p| {
        let stale = p.answer_command("ok", Some("1"));
        p.succeed("build", "0").answer("ok", None).expect("it waits");
        assert_eq!(p.states(), "failed: build=succeeded ok=failed ship=skipped");
        assert_eq!(p.retry(None).command(stale), Err(Refusal::ApprovalClosed));
        p.answer("ok", Some("2")).expect("it waits again");
        assert_eq!(p.running(), ["ship 2"]);
    });
}

#[test]
fn an_approval_expires_at_its_deadline() {
    specify(RELEASE, |p| {
        assert_eq!(p.succeed("build", "0").wait(60).answer("ok", Some("1")), Err(Refusal::ApprovalClosed));
        assert_eq!(p.states(), "expired: build=succeeded ok=expired ship=skipped");
    });
}

#[test]
fn only_a_named_token_may_answer() {
    let graph = "nodes: {ok: {approval: {prompt: Ship it, tokens: [release]}}}";
    specify(graph, |p| {
        let refused = Err(Refusal::NotAnApprover(vec![name("release")]));
        assert_eq!(p.answer("ok", Some("1")), refused);
        for (token, expected) in [("ci", refused), ("release", Ok(Reply::Decided { new: true }))] {
            let commands = vec![Command::Access(AccessCommand::Author(name(token))), p.answer_command("ok", Some("1"))];
            assert_eq!(p.cluster.apply(commands)[1], expected);
        }
        assert!(p.explain("ok").ends_with("with the token release: checked\n"), "{}", p.explain("ok"));
    });
}

#[test]
fn on_deadline_continue_does_not_bypass_an_approval() {
    let gates = [
        "gate: {approval: {prompt: x}, deadline: 1s}",
        "gate: {graph: {nodes: {ok: {approval: {prompt: x}, deadline: 1s}}}}",
        "ok: {approval: {prompt: x}}, gate: {tool: work, after: ok, deadline: 1s}",
    ];
    for gate in gates {
        specify(&format!("on_deadline: continue, nodes: {{{gate}, ship: {{tool: work, after: gate}}}}"), |p| {
            assert!(p.wait(1).states().contains("gate=expired ship=skipped"), "{}", p.states());
        });
    }
}
