//! Token changes and forager revocations are limited in number and safe to resend, and changes record their author.

use antfarm_model::{CostClass, EffectClass, FeatureLevel, GraphNo, LogIndex, MemberId, Span, TokenHash, TokenRole};
use antfarm_scheduler::{
    AccessCommand, AccessEvent, Command, Entry, Event, ForagerState, InstanceState, LoadError, Position, Refusal,
    Reply, Stamp, State, Token,
};
use expect_test::expect;

use crate::cluster::{Cluster, name, submission};

const RAISE: Command = Command::RaiseFeatureLevel { level: FeatureLevel::V2 };
const DONE: Result<Reply, Refusal> = Ok(Reply::Done);

fn hash(number: usize) -> TokenHash {
    TokenHash::of(&number.to_le_bytes())
}

fn author(token: &str) -> Command {
    Command::Access(AccessCommand::Author(name(token)))
}

fn create(token: &str, hash: TokenHash, ttl: Option<Span>) -> Command {
    Command::Access(AccessCommand::CreateToken { name: name(token), role: TokenRole::Submit, hash, ttl })
}

fn revoke(token: &str) -> Command {
    Command::Access(AccessCommand::RevokeToken(name(token)))
}

fn revoke_bootstrap(hash: TokenHash) -> Command {
    Command::Access(AccessCommand::RevokeBootstrapToken(hash))
}

fn revoke_forager(forager: &str) -> Command {
    Command::Access(AccessCommand::RevokeForager(name(forager)))
}

fn upgraded() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply(vec![RAISE]);
    cluster
}

fn reload(cluster: &mut Cluster) {
    let snapshot = cluster.state.snapshot();
    cluster.state = State::load(snapshot.records().map(Ok::<_, LoadError>)).expect("it loads");
    cluster.state.check();
    assert_eq!(cluster.state.snapshot().digest(), snapshot.digest());
}

fn entry(cluster: &Cluster, commands: Vec<Command>) -> Entry {
    Entry { epoch: cluster.state.epoch(1), wall: cluster.now.wall, elapsed: cluster.now.elapsed, commands }
}

#[test]
fn access_commands_require_feature_level_2() {
    let answers = Cluster::new().apply(vec![author("a"), create("a", hash(1), None), revoke_forager("f")]);
    assert!(answers.iter().all(|answer| matches!(answer, Err(Refusal::UpgradeRequired { .. }))), "{answers:?}");
}

#[test]
fn resent_token_commands_change_nothing_and_never_revive_a_revoked_token() {
    let mut cluster = upgraded();
    cluster.apply(vec![author("ops"), create("ci", hash(1), Some(Span(5_000)))]);
    let created = cluster.state.token(&hash(1)).cloned().expect("it was created");
    assert_eq!(created.created, Some(Stamp { at: cluster.now.wall, by: Some(name("ops")) }));
    cluster.advance_time(Span(1_000));
    reload(&mut cluster);
    assert_eq!(cluster.apply_one(create("ci", hash(1), Some(Span(5_000)))), DONE);
    assert_eq!(cluster.state.token(&hash(1)), Some(&created));
    assert_eq!(cluster.apply_one(create("ci", hash(2), None)), Err(Refusal::TokenNameTaken(name("ci"))));
    assert_eq!(cluster.apply_one(create("other", hash(1), None)), Err(Refusal::TokenSecretUsed));
    assert_eq!(cluster.apply_one(create("bootstrap", hash(2), None)), Err(Refusal::TokenNameTaken(name("bootstrap"))));

    assert_eq!(cluster.apply(vec![revoke("ci"), revoke("ci")]), [DONE, DONE]);
    assert_eq!(cluster.apply_one(revoke("other")), Err(Refusal::UnknownToken(name("other"))));
    reload(&mut cluster);
    assert_eq!(cluster.apply_one(create("ci", hash(1), Some(Span(5_000)))), Err(Refusal::TokenSecretUsed));
    assert_eq!(cluster.apply_one(create("ci", hash(2), None)), DONE, "the name is free again");
}

#[test]
fn a_token_expires_even_on_an_idle_cluster_and_its_name_can_be_reused() {
    let mut cluster = upgraded();
    cluster.apply(vec![create("ci", hash(1), Some(Span(5_000)))]);
    reload(&mut cluster);
    let is_due = |cluster: &Cluster, span| cluster.state.is_due(cluster.now.wall.plus(Span(span)), cluster.now.elapsed);
    assert!(!is_due(&cluster, 4_999) && is_due(&cluster, 5_000));
    cluster.advance_time(Span(5_000));
    assert!(!is_due(&cluster, 1_000_000));
    assert_eq!(cluster.apply_one(create("ci", hash(2), None)), DONE);
    assert!(cluster.state.token(&hash(1)).is_some_and(|old| old.revoked.is_some()));
}

#[test]
fn a_full_token_table_evicts_the_oldest_revoked_token_but_never_a_bootstrap_token() {
    let mut cluster = upgraded();
    let (configured, new) = (hash(9_000), |number| create(&format!("t{number}"), hash(number), None));
    cluster.apply(std::iter::once(revoke_bootstrap(configured)).chain((0..Token::MAX_CREATED).map(new)).collect());
    assert_eq!(cluster.apply_one(new(5_000)), Err(Refusal::TooManyTokens(Token::MAX_CREATED)));
    cluster.apply(vec![revoke("t7")]);
    cluster.advance_time(Span(1));
    cluster.apply(vec![revoke("t3")]);
    assert_eq!(cluster.apply_one(new(5_000)), DONE);
    let stored = [hash(7), hash(3), configured].map(|hash| cluster.state.token(&hash).is_some());
    assert_eq!(stored, [false, true, true]);

    let answers =
        cluster.apply((0..Token::MAX_BOOTSTRAP).map(|number| revoke_bootstrap(hash(10_000 + number))).collect());
    assert_eq!(answers[Token::MAX_BOOTSTRAP - 2..], [DONE, Err(Refusal::TooManyBootstrapTokens(Token::MAX_BOOTSTRAP))]);
    assert_eq!(cluster.apply_one(revoke_bootstrap(configured)), DONE);
}

#[test]
fn a_revoked_forager_gets_no_new_work_and_keeps_guarded_attempts_until_its_lease_expires() {
    let mut cluster = upgraded();
    cluster.tool("write", CostClass::Io, EffectClass::Guarded);
    let revoked = cluster.forager("revoked", 2, &["write"]);
    cluster.submit("{id: g, nodes: {a: {tool: write}}}").expect("it is valid");
    cluster.work();
    assert_eq!(cluster.apply_one(revoke_forager("revoked")), DONE);
    reload(&mut cluster);
    cluster.heartbeat(revoked);
    cluster.apply(vec![Command::Trust { forager: revoked, incarnation: cluster.incarnation(revoked) }]);
    cluster.submit("{id: h, nodes: {a: {tool: write}}}").expect("it is valid");
    cluster.work();
    let state = |cluster: &Cluster| cluster.state.forager(revoked).map(|record| (record.state(), record.open_count()));
    assert_eq!(state(&cluster), Some((ForagerState::Suspect, 1)));

    cluster.advance_and_work(Span::from_secs(11));
    assert_eq!(state(&cluster), Some((ForagerState::Lost, 0)));
    assert_eq!(cluster.instance(cluster.id("g", "a")).state, InstanceState::Ready);
    assert_eq!(cluster.apply_one(Command::RemoveForager { forager: revoked }), DONE);
    let again = cluster.register(Cluster::registration("revoked", 1, &["write"]));
    assert_eq!(again, Err(Refusal::ForagerRevoked(name("revoked"))));
}

#[test]
fn unregistered_forager_names_can_be_revoked_up_to_a_limit() {
    let (mut cluster, most) = (upgraded(), State::MAX_REVOKED_FORAGERS);
    let answers = cluster.apply((0..=most).map(|number| revoke_forager(&format!("f{number}"))).collect());
    assert_eq!(answers[most - 1..], [DONE, Err(Refusal::TooManyRevokedForagers(most))]);
    assert_eq!(cluster.apply_one(revoke_forager("f0")), DONE);
    assert_eq!(cluster.register(Cluster::registration("f0", 1, &[])), Err(Refusal::ForagerRevoked(name("f0"))));
}

#[test]
fn an_author_command_sets_the_author_of_only_the_next_command() {
    let mut cluster = upgraded();
    let commands = vec![
        author("a"),
        revoke_forager("f"),
        revoke_forager("g"),
        author("b"),
        revoke("unknown"),
        revoke_forager("h"),
    ];
    let position = Position { index: LogIndex(cluster.state.applied().index.0 + 1), term: 1 };
    let entry = entry(&cluster, commands);
    let revoked = |forager| Event::Access(AccessEvent::ForagerRevoked(name(forager)));
    let expected = [Event::Author(Some(name("a"))), revoked("f"), Event::Author(None), revoked("g"), revoked("h")];
    assert_eq!(cluster.state.apply(position, &entry).events, expected);
}

#[test]
fn a_graph_keeps_its_first_submitter_until_it_is_removed() {
    let (mut cluster, graph) = (upgraded(), GraphNo(1));
    let submit = || submission("{id: g, nodes: {a: {tool: noop}}}");
    cluster.apply(vec![author("first"), submit(), author("second"), submit()]);
    reload(&mut cluster);
    assert_eq!(cluster.state.submitter(graph), Some(&name("first")));
    cluster
        .apply(vec![Command::Cancel { graph, cleanup: None }, Command::RemoveGraph { graph, dedupe_window: Span(1) }]);
    assert_eq!(cluster.state.submitter(graph), None);
}

#[test]
fn access_commands_and_records_encode_to_their_golden_bytes() {
    let mut cluster = upgraded();
    let commands = vec![
        author("ops"),
        create("ci", TokenHash([1; 32]), Some(Span(9))),
        revoke("ci"),
        revoke_bootstrap(TokenHash([2; 32])),
        revoke_forager("f"),
        Command::Access(AccessCommand::Announce { action: name("member_added"), member: Some(MemberId(4)) }),
    ];
    let entry = entry(&cluster, commands.clone());
    assert_eq!(Entry::decode(&entry.encode()).as_ref(), Ok(&entry));
    cluster.apply(commands);
    cluster.apply(vec![author("ci"), submission("{id: g, nodes: {a: {tool: noop}}}")]);
    let snapshot = cluster.state.snapshot();
    let stored = std::iter::once(entry.encode()).chain(snapshot.records().filter(|record| record[1] == 2));
    let hex = |bytes: Vec<u8>| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    expect![[r#"
        01020001fc40420f0000060900036f7073090102636901010101010101010101010101010101010101010101010101010101010101010101090902026369090302020202020202020202020202020202020202020202020202020202020202020904016609050c6d656d6265725f61646465640104
        0202000002
        020200070001010101010101010101010101010101010101010101010101010101010101010263690101fc49420f0001fc40420f0001036f707301fc40420f0000
        0202000700020202020202020202020202020202020202020202020202020202020202020209626f6f74737472617002000001fc40420f0000
        02020007010166fc40420f0000
        020200070201026369"#]].assert_eq(&stored.map(hex).collect::<Vec<_>>().join("\n"));
}
