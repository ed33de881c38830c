//! A queen injects a fault only if faults are enabled and safe, once per request, and for a bounded time.

use std::time::Duration;

use antfarm_api::requests::FaultRequest;
use antfarm_api::views::{DrillResultView, DrillStatus, FaultView};
use antfarm_api::{DrillState, FaultKind, ProblemType};
use antfarm_client::Ask;
use antfarm_model::{DrillId, FeatureLevel};
use antfarm_queen::ProcessFault;
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, refused};

const DRILL: DrillId = DrillId(7);
const ENABLED: &[(&str, &str)] = &[("drills.enabled", "true")];

async fn in_drill(queens: usize, overrides: &[(&str, &str)]) -> Cluster {
    let cluster = Cluster::of(queens, overrides).await;
    cluster.client().start_drill(DRILL, "test").await.expect("no other drill runs");
    sleep(Duration::from_secs(1)).await;
    cluster
}

async fn status(cluster: &Cluster, queen: usize) -> DrillStatus {
    cluster.client_of(&[queen]).drill_status().await.expect("it responds")
}

async fn request(cluster: &Cluster, queen: usize, kind: FaultKind) -> FaultRequest {
    let DrillStatus { process, term, fault, max_fault_ms, .. } = status(cluster, queen).await;
    FaultRequest { kind, duration_ms: max_fault_ms, process, term, number: fault.map_or(1, |fault| fault.number + 1) }
}

async fn send(cluster: &Cluster, queen: usize, request: &FaultRequest) -> Result<FaultView, ProblemType> {
    refused(cluster.client_of(&[queen]).inject_fault(DRILL, request).await).map_err(|problem| problem.problem_type())
}

async fn isolate(cluster: &Cluster, queen: usize) -> Result<FaultView, ProblemType> {
    send(cluster, queen, &request(cluster, queen, FaultKind::Isolate).await).await
}

#[tokio::test(start_paused = true)]
async fn fault_injection_is_disabled_by_default() {
    assert_eq!(isolate(&in_drill(3, &[]).await, 1).await, Err(ProblemType::Forbidden));
}

#[tokio::test(start_paused = true)]
async fn a_queen_loses_its_disk_only_with_self_repair_and_full_redundancy() {
    let lose_disk = async |cluster: &Cluster| {
        send(cluster, 1, &request(cluster, 1, FaultKind::LoseDisk).await).await.map(|fault| fault.kind)
    };
    assert_eq!(lose_disk(&in_drill(3, ENABLED).await).await, Err(ProblemType::Conflict));
    let settings = [ENABLED[0], ("repair.enabled", "true")];
    assert_eq!(lose_disk(&in_drill(3, &settings).await).await, Ok(FaultKind::LoseDisk));
    let mut cluster = in_drill(5, &settings).await;
    cluster.stop(5).await;
    sleep(Duration::from_secs(2)).await;
    assert_eq!(lose_disk(&cluster).await, Err(ProblemType::QuorumAtRisk));
}

#[tokio::test(start_paused = true)]
async fn a_drill_needs_feature_level_2() {
    let cluster = Cluster::with_levels(&[FeatureLevel::V1, FeatureLevel::V2, FeatureLevel::V2], &[]).await;
    let problem = refused(cluster.client().start_drill(DRILL, "test").await).expect_err("it is refused");
    assert_eq!(problem.problem_type(), ProblemType::FeatureLevelTooLow);
}

#[tokio::test(start_paused = true)]
async fn a_fault_that_would_break_the_quorum_is_refused() {
    for (queens, tolerated) in [(1, 0), (2, 0), (3, 1), (5, 2)] {
        let cluster = in_drill(queens, ENABLED).await;
        for queen in 1..=tolerated {
            isolate(&cluster, queen).await.expect("a majority remains");
        }
        assert_eq!(isolate(&cluster, tolerated + 1).await, Err(ProblemType::QuorumAtRisk), "{queens} queens");
    }
    let mut cluster = in_drill(3, ENABLED).await;
    cluster.stop(3).await;
    assert_eq!(isolate(&cluster, 1).await, Err(ProblemType::QuorumAtRisk));
}

#[tokio::test(start_paused = true)]
async fn a_fault_request_is_refused_if_it_is_invalid_or_does_not_match_the_current_drill_state() {
    let cluster = in_drill(3, ENABLED).await;
    let valid = request(&cluster, 1, FaultKind::Kill).await;
    assert_eq!(valid.duration_ms, 4_000);
    for (request, problem) in [
        (FaultRequest { duration_ms: 4_001, ..valid.clone() }, ProblemType::BadRequest),
        (FaultRequest { kind: FaultKind::Unrecognized, ..valid.clone() }, ProblemType::BadRequest),
        (FaultRequest { process: "earlier".to_owned(), ..valid.clone() }, ProblemType::Conflict),
        (FaultRequest { term: valid.term + 1, ..valid.clone() }, ProblemType::Conflict),
        (FaultRequest { number: 2, ..valid.clone() }, ProblemType::Conflict),
    ] {
        assert_eq!(send(&cluster, 1, &request).await, Err(problem), "{request:?}");
    }
    cluster.client().report_drill(DRILL, DrillState::Aborted, Vec::new()).await.expect("it runs");
    sleep(Duration::from_secs(1)).await;
    assert_eq!(send(&cluster, 1, &valid).await, Err(ProblemType::Conflict));
    assert_eq!(status(&cluster, 1).await.fault, None);
}

#[tokio::test(start_paused = true)]
async fn a_repeated_fault_request_injects_the_fault_only_once() {
    let cluster = in_drill(3, ENABLED).await;
    let request = request(&cluster, 1, FaultKind::Pause).await;
    let next_fault = async || timeout(Duration::from_secs(5), cluster.queen(1).process_fault()).await.ok();
    send(&cluster, 1, &request).await.expect("it is accepted");
    assert_eq!(next_fault().await, Some(ProcessFault::Pause(Duration::from_secs(4))));
    for is_active in [true, false] {
        assert_eq!(send(&cluster, 1, &request).await.map(|fault| fault.active), Ok(is_active));
        assert_eq!(next_fault().await, None);
    }
}

#[tokio::test(start_paused = true)]
async fn an_isolated_leader_is_replaced_and_rejoins_when_the_fault_expires_or_is_healed() {
    for heals in [false, true] {
        let cluster = in_drill(3, ENABLED).await;
        let (old, other) = (cluster.leader().await, cluster.followers().await[0]);
        isolate(&cluster, old).await.expect("it is accepted");
        sleep(Duration::from_secs(2)).await;
        let (isolated, majority) = (status(&cluster, old).await, status(&cluster, other).await);
        assert!(isolated.term < majority.term && isolated.leader.is_none(), "{isolated:?}");
        assert!(isolated.fault.is_some_and(|fault| fault.active && fault.held_traffic), "{isolated:?}");
        if heals {
            cluster.client_of(&[old]).heal_fault(DRILL).await.expect("it responds");
        }
        sleep(Duration::from_secs(if heals { 1 } else { 3 })).await;
        let rejoined = status(&cluster, old).await;
        assert_eq!((rejoined.term, rejoined.leader), (majority.term, majority.leader));
        assert!(rejoined.fault.is_some_and(|fault| !fault.active));
    }
}

fn passed(name: &str) -> DrillResultView {
    let (name, detail) = (name.to_owned(), "seen".to_owned());
    DrillResultView { name, state: DrillState::Passed, trials: 2, write_gap_ms: Some(40), detail }
}

#[tokio::test(start_paused = true)]
async fn results_outlive_their_leader_and_each_queen_reports_the_age_of_the_last_pass() {
    let mut cluster = in_drill(3, &[]).await;
    let results = vec![passed("our-own"), DrillResultView { state: DrillState::Failed, ..passed("transfer") }];
    cluster.client().report_drill(DRILL, DrillState::Failed, results.clone()).await.expect("it runs");
    let leader = usize::try_from(status(&cluster, 1).await.leader.expect("one leads")).expect("it is small");
    cluster.stop(leader).await;
    sleep(Duration::from_secs(20)).await;
    let kept = cluster.client().drill_results().await.expect("a majority remains");
    let ([run], [pass]) = (&kept.runs[..], &kept.last_passes[..]) else { panic!("{kept:?}") };
    assert_eq!((&run.results, pass.name.as_str(), &pass.passed_at), (&results, "our-own", &run.ended_at));
    for queen in (1..=3).filter(|queen| *queen != leader) {
        let page = cluster.client_of(&[queen]).ask(&Ask::read("/metrics")).await.expect("it responds").body;
        let page = String::from_utf8_lossy(&page);
        let age =
            page.lines().find_map(|line| line.strip_prefix("antfarm_drill_last_pass_age_seconds{drill=\"our-own\"} "));
        assert!(age.and_then(|age| age.parse().ok()).is_some_and(|age: f64| (20.0..30.0).contains(&age)), "{page}");
        assert!(page.contains("antfarm_drill_last_run_failed 1") && !page.contains("drill=\"transfer"), "{page}");
    }
}

#[tokio::test(start_paused = true)]
async fn invalid_results_are_refused_with_the_cause() {
    let cluster = in_drill(1, &[]).await;
    for (results, cause) in [
        (vec![passed("a b")], "invalid drill name"),
        (vec![passed("a"); 2], "a has two results"),
        (vec![passed("a"); 33], "at most 32 items"),
        (vec![DrillResultView { detail: "x".repeat(257), ..passed("a") }], "at most 256 bytes"),
        (vec![DrillResultView { state: DrillState::Running, ..passed("a") }], "state must be"),
        (vec![DrillResultView { state: DrillState::Failed, ..passed("a") }], "a did not pass"),
    ] {
        let problem =
            refused(cluster.client().report_drill(DRILL, DrillState::Passed, results).await).expect_err(cause);
        assert!(problem.status == 400 && problem.detail.contains(cause), "{problem}");
    }
    assert_eq!(cluster.client().drill_results().await.expect("it responds").runs, []);
}
