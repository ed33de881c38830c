//! Feature level 2 adds permanent failures and the shell tool.

use antfarm_model::{CostClass, EffectClass, FeatureLevel, Manifest, PERMANENT_FAILURE, SHELL_TOOL, Span};
use antfarm_scheduler::{AttemptOutcome, Command, FailureKind, InstanceState, Refusal};

use crate::cluster::{Cluster, name};

const RAISE: Command = Command::RaiseFeatureLevel { level: FeatureLevel::V2 };

#[test]
fn unusable_output_and_permanent_failures_are_retried_only_at_feature_level_1() {
    let cases = [
        (EffectClass::Pure, FailureKind::BadResult, "no", true),
        (EffectClass::Guarded, FailureKind::ResultTooLarge, "no", true),
        (EffectClass::Guarded, FailureKind::Exit, PERMANENT_FAILURE, true),
        (EffectClass::Irrevocable, FailureKind::NotStarted, PERMANENT_FAILURE, true),
        (EffectClass::Guarded, FailureKind::Exit, "exit code 1: permanent failure: printed by the program", false),
    ];
    for (effects, kind, message, is_permanent) in cases {
        for is_raised in [false, true] {
            let mut cluster = Cluster::new();
            cluster.apply(is_raised.then_some(RAISE).into_iter().collect());
            cluster.tool("work", CostClass::Cpu, effects);
            let forager = cluster.forager("f", 1, &["work"]);
            cluster.submit("{id: g, nodes: {a: {tool: work, retries: 2}}}").expect("accepted");
            cluster.work();
            let attempt = cluster.open(forager)[0];
            cluster.end(forager, attempt, AttemptOutcome::Failed { kind, message: message.into() }).expect("open");
            let is_final = is_permanent && is_raised;
            let expected = if is_final { InstanceState::Failed } else { InstanceState::Waiting };
            assert_eq!(cluster.instance(attempt.instance).state, expected, "{kind:?} {message} {is_raised}");
            if is_final {
                assert_eq!(cluster.state.forager(forager).expect("registered").standing.tools().count(), 0);
            }
        }
    }
}

#[test]
fn the_shell_tool_has_a_default_manifest_from_feature_level_2() {
    const GRAPH: &str = "{id: g, nodes: {a: {run: make}}}";
    let mut cluster = Cluster::new();
    assert_eq!(cluster.submit(GRAPH), Err(Refusal::UnknownTools(vec![name(SHELL_TOOL)])));
    cluster.apply(vec![RAISE]);
    let mixed = cluster.submit("{id: g, nodes: {a: {run: make}, b: {tool: unknown}}}");
    assert_eq!(mixed, Err(Refusal::UnknownTools(vec![name("unknown")])));
    cluster.apply_one(Command::define_tool(Manifest { retries: 9, ..Manifest::shell() })).expect("accepted");
    for _ in 0..2 {
        cluster.apply_one(Command::DeleteTool { name: name(SHELL_TOOL) }).expect("accepted");
        assert_eq!(cluster.state.manifest(SHELL_TOOL), Some(&Manifest::shell()));
    }
    cluster.submit(GRAPH).expect("accepted");
    assert!(cluster.state.manifests().any(|manifest| *manifest == Manifest::shell()));
    cluster.forager("plain", 1, &["noop"]);
    assert_eq!(cluster.work(), Vec::<String>::new());
    assert!(cluster.explain("g", "a").contains("allow_shell = true"), "{}", cluster.explain("g", "a"));
    cluster.forager("shell", 1, &[SHELL_TOOL]);
    assert_eq!(cluster.work(), ["g/a to shell"]);

    let changed = Manifest { timeout: Span::from_secs(5), ..Manifest::shell() };
    cluster.apply_one(Command::define_tool(changed.clone())).expect("accepted");
    assert_eq!(cluster.state.manifest(SHELL_TOOL), Some(&changed));
}
