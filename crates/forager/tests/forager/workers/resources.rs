//! The memory, GPUs and usage of workers.

use antfarm_model::{ResourceUsage, Resources};
use antfarm_protocol::TaskResources;

use super::*;

const SPEND_200_MS: &str =
    "while read -r stat < /proc/$$/stat; set -- $stat; [ $((${14} + ${15})) -lt 20 ]; do :; done";

impl Farm {
    async fn with_capacity() -> Self {
        let capacity: Resources = "cpus=1,memory=1GiB,gpus=2,seats=1".parse().expect("amounts");
        Self::with(|config, _| (config.0.slots, config.1.resources) = (8, capacity.into())).await
    }

    /// Sets the request of the next attempt.
    async fn request(&mut self, amounts: &str) -> &mut Self {
        let request = TaskResources { attempt: attempt(self.fence + 1), resources: amounts.parse().expect(amounts) };
        self.session.send_extension(Extension::Resources(request)).await;
        self
    }

    async fn usage(&mut self) -> ResourceUsage {
        self.session
            .extension(|sent| if let Extension::Usage(sent) = sent { Some(sent.usages[0].usage) } else { None })
            .await
    }
}

#[tokio::test]
async fn idle_workers_keep_their_gpus_and_memory_but_no_cpus() {
    let (mut farm, mut results) = (Farm::with_capacity().await, Vec::new());
    for tool in ["t", "u", "t", "u"] {
        let script = r#"reply "\"result\":[$CUDA_VISIBLE_DEVICES,$$]""#;
        results.push(farm.request("cpus=1,gpus=1,memory=512MiB").await.call((tool, "null"), Pure, script).await);
    }
    assert_eq!(results[..2], results[2..]);
    assert_starts(&results[0], "[0,");
    assert_starts(&results[1], "[1,");
}

#[tokio::test]
async fn an_idle_worker_is_dead_before_a_worker_or_a_program_gets_its_resources() {
    let mut farm = Farm::with_capacity().await;
    let unrelated = farm.request("cpus=1").await.worker("v", Pure).await;
    for amounts in ["gpus=2", "memory=600MiB", "seats=1"] {
        farm.write("start.sh", "trap 'sleep 0.1' EXIT");
        let first = farm.request(amounts).await.worker("t", Pure).await;
        farm.write("start.sh", &format!("if kill -0 {first}; then exit 1; fi; trap 'sleep 0.1' EXIT"));
        let second = farm.request(amounts).await.worker("u", Pure).await;
        let program = format!(r#"{{"run":"! kill -0 {second}","env":{{}}}}"#);
        assert_eq!(farm.request(amounts).await.call(("antfarm.shell", &program), Pure, "").await, "null");
    }
    assert!(is_alive(unrelated));
}

#[tokio::test]
async fn a_worker_gets_the_sentry_of_one_that_crashed_at_its_start_but_not_its_cpu_time() {
    let mut farm = Farm::with_capacity().await;
    farm.write("start.sh", &format!("echo $PPID > sentry.pid; {SPEND_200_MS}; exit 1"));
    assert_starts(&farm.request("cpus=1").await.run(Pure, "").await, "NotStarted");
    assert!(farm.usage().await.cpu_ms >= 200);
    farm.write("start.sh", "");
    let sentry = farm.request("cpus=1").await.run(Pure, r#"reply '"result":'$PPID"#).await;
    assert_eq!(sentry, farm.pid("sentry.pid").await.to_string());
    assert!(farm.usage().await.cpu_ms < 200);
}

#[tokio::test]
async fn usage_is_that_of_each_attempt_and_the_memory_limit_kills_the_worker() {
    let mut farm = Farm::with_capacity().await;
    farm.request("memory=16MiB").await.run(Pure, SPEND_200_MS).await;
    let busy = farm.usage().await;
    let worker = farm.request("memory=16MiB").await.worker("t", Pure).await;
    let trivial = farm.usage().await;
    assert!(busy.cpu_ms >= 200 && trivial.cpu_ms < 200 && trivial.peak_memory_bytes > 0, "{busy:?} {trivial:?}");
    let end = farm.request("memory=16MiB").await.run(Pure, "dd if=/dev/zero bs=20M count=1 | sleep 600").await;
    assert_starts(&end, "Signal: out of memory: killed at its limit of 16MiB");
    assert!(farm.usage().await.out_of_memory && !is_alive(worker));
}

#[tokio::test]
async fn an_idle_worker_and_then_a_busy_one_are_killed_near_the_foragers_memory_limit() {
    let mut farm = Farm::with(|config, _| config.1.shared_memory_limit = Some(32 << 20)).await;
    let idle = farm.worker("u", Pure).await;
    let end = farm.run(Irrevocable, "dd if=/dev/zero bs=20M count=1 | sleep 600").await;
    assert_starts(&end, "Signal: out of memory: killed while using");
    wait_for_exit(idle).await;
}
