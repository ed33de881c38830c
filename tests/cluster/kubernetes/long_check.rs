//! Installs the chart on a real control plane, and follows docs/kubernetes.md.

use std::collections::BTreeSet;
use std::process::Command;

use antfarm_testkit::{Turn, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use super::control_plane::{ControlPlane, TIMEOUT, output};
use super::init;
use super::kubelet::Kubelet;
use super::objects::{is_ready, items, name, text};

const QUEENS: [&str; 3] = ["ants-queen-0", "ants-queen-1", "ants-queen-2"];
const FORAGER: &str = "ants-forager-0-0";
const EXTRA_FORAGER: &str = "ants-forager-2-0";
const UPGRADE: &str = r#"helm upgrade --install ants "$CHART" --reuse-values --values colony/values.json"#;

struct Operator<'a> {
    plane: &'a ControlPlane,
    kubelet: &'a Kubelet<'a>,
}

#[test]
#[ignore = "long: needs root, curl, etcd, helm, kubectl and the Kubernetes servers"]
fn the_chart_survives_updates_lost_volumes_and_drills() {
    let (_turn, plane) = (Turn::take(), &ControlPlane::start());
    Kubelet::run(plane, |kubelet| {
        let operator = Operator { plane, kubelet };
        operator.install_with_late_queens();
        operator.add_a_forager();
        operator.start_a_guarded_program();
        operator.make_typos();
        operator.roll_the_queens();
        operator.lose_a_queens_volume();
        operator.rotate_the_certificates();
        assert_eq!(kubelet.state().restarted, [""; 0]);
        let drills = operator.run_the_drills();
        operator.remove_the_busy_forager();
        operator.lose_a_foragers_volume();
        operator.restore_after_losing_all_queens();
        operator.add_a_queen();
        assert_eq!(drills, ["Succeeded"; 2], "the drills' reports are above");
    });
}

/// The steps, in order.
impl Operator<'_> {
    fn install_with_late_queens(&self) {
        init(&self.plane.scratch, "--max-foragers 2 --allow-drills --store file:///srv/store");
        self.plane.scratch.write("own.yaml", include_str!("values.yaml"));
        self.kubelet.state().delayed = QUEENS[..2].to_vec();
        self.plane.shell(&format!("kubectl apply --filename colony/secrets.json; {UPGRADE} --values own.yaml"));
        self.await_log(FORAGER, "forager started", 1);
        for queen in QUEENS.into_iter().rev() {
            assert_eq!(self.ready_queens("/status/podIP").len(), 0);
            self.kubelet.state().delayed.retain(|pod| *pod != queen);
            self.await_log(queen, "queen started", 1);
        }
        self.await_health();
        assert_eq!(self.ready_queens("/spec/nodeName").len(), 3);
        self.plane.shell("helm test ants");
        self.plane.shell("helm get manifest ants | kubectl replace --dry-run=server --validate=strict --filename -");
        self.run("first", &json!({"run": "echo kept > made", "outputs": "made"}));
    }

    fn add_a_forager(&self) {
        self.pki("issue --max-foragers 3");
        self.plane.shell(&format!("{UPGRADE} --set foragers.replicas=3"));
        let search = "! grep -rqs aft_ /etc /proc/[0-9]*/environ && ! test -e /srv/backups && \
                      grep -rl 'PRIVATE[ ]KEY' /etc /srv /tmp /var | xargs cat > /tmp/found";
        self.run("search", &json!({"run": search, "requires": {"extra": "yes"}}));
        let own = self.plane.shell(&format!("cat colony/{EXTRA_FORAGER}/forager/key.pem"));
        assert_eq!(self.exec(EXTRA_FORAGER, "cat /tmp/found").expect("the program wrote it"), own);
    }

    fn start_a_guarded_program(&self) {
        self.plane.scratch.write("tools.toml", "[tools.hold]\ncost_class = 'io'\neffects = 'guarded'\ntimeout = '1h'");
        self.antfarm("tool apply tools.toml").expect("a valid tool");
        self.submit("held", &json!({"tool": "hold", "requires": {"extra": "yes"}}));
        wait_until("the program", TIMEOUT, || self.exec(FORAGER, "test -e /srv/store/starts"));
    }

    fn make_typos(&self) {
        let installed =
            || self.plane.shell("kubectl get statefulsets,configmaps -l app.kubernetes.io/component!=check -o json");
        let before = installed();
        for (values, pod) in [
            ("queens", "ants-check-queen"),
            ("foragers", "ants-check-forager-0"),
            ("foragers.overrides.1", "ants-check-forager-1"),
        ] {
            let refusal = self.plane.try_shell(&format!("{UPGRADE} --set {values}.config.slotz=4")).expect_err(values);
            assert!(refusal.to_string().contains(pod), "{refusal}");
            self.await_log(pod, "slotz", 1);
        }
        assert_eq!(installed(), before);
    }

    fn roll_the_queens(&self) {
        let (old, mut written) = (self.ready_queens("/status/podIP"), 0);
        self.kubelet.state().fewest_ready = 3;
        self.plane.shell(&format!("{UPGRADE} --set queens.config.retention.finished=2d"));
        wait_until("three new addresses", TIMEOUT, || {
            written += 1;
            self.run(&format!("roll-{written}"), &json!({"tool": "sleep", "args": {"ms": 200}}));
            ensure!(self.ready_queens("/status/podIP").difference(&old).count() == 3, "the update continues");
            Ok(())
        });
        assert_eq!(self.kubelet.state().fewest_ready, 2);
        assert!(text(&self.await_health()["settings"]["retention.finished"]).contains("2d"));
        for number in 1..=written {
            self.antfarm(&format!("graph wait roll-{number}")).expect("no write was lost");
        }
    }

    fn lose_a_queens_volume(&self) {
        self.kubelet.state().delayed = vec![QUEENS[0]];
        self.kubelet.unplug(QUEENS[0]);
        self.delete_with_volume(QUEENS[0]);
        let refusal = self.plane.try_shell(UPGRADE).expect_err("a queen is down").to_string();
        assert!(refusal.contains("ants-health"), "{refusal}");
        let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": QUEENS[1]}});
        let path = [format!("/api/v1/namespaces/farm/pods/{}/eviction", QUEENS[1])];
        let evict = || self.plane.request(&["--json", &eviction.to_string()], &path);
        assert!(evict().expect_err("a queen is down").to_string().contains("disruption budget"));

        // From the moment at which the budget lets another queen go, the repaired one must complete the quorum.
        self.kubelet.state().delayed = vec![QUEENS[1]];
        wait_until("the eviction", TIMEOUT, evict);
        self.await_phase(QUEENS[1], "Pending");
        self.run("repaired", &json!({"tool": "noop"}));
        self.kubelet.state().delayed.clear();
        assert_eq!(self.await_health()["redundancy"]["members"][0]["generation"], 1);
    }

    fn rotate_the_certificates(&self) {
        for (step, reloads) in ["rotate-ca", "issue --all", "rotate-ca --finish"].into_iter().zip(1..) {
            self.pki(step);
            for pod in QUEENS.into_iter().chain([FORAGER, "ants-forager-1-0", EXTRA_FORAGER]) {
                self.await_log(pod, "reloaded the TLS certificates", reloads);
            }
        }
        self.run("rotated", &json!({"tool": "noop"}));
    }

    /// Returns the final phases of the jobs' pods.
    fn run_the_drills(&self) -> [Value; 2] {
        let others = "--set 'drills.args={lose-disk,restore,--allow-disk-loss,--trials=1}'";
        [("routine", ""), ("others", others)].map(|(job, options)| {
            self.await_health();
            self.plane.shell(&format!("{UPGRADE} {options}; kubectl create job {job} --from cronjob/ants-drill"));
            let pod = wait_until("the drills", 2 * TIMEOUT, || {
                let has_ended = |pod: &&Value| matches!(text(&pod["status"]["phase"]), "Succeeded" | "Failed");
                let objects = self.kubelet.objects();
                objects.all("Pod").filter(has_ended).find(|pod| name(pod).starts_with(job)).cloned().context("running")
            });
            println!("{}", self.plane.shell(&format!("cat {}.log", name(&pod))));
            pod["status"]["phase"].clone()
        })
    }

    fn remove_the_busy_forager(&self) {
        self.await_health();
        self.plane.shell(&format!("{UPGRADE} --set foragers.replicas=2"));
        self.await_log(EXTRA_FORAGER, "draining", 1);
        let starts = self.exec(FORAGER, "touch /srv/store/release; cat /srv/store/starts");
        assert_eq!(starts.expect("the store is shared"), "started\n");
        self.antfarm("graph wait held").expect("the program has survived everything");
        self.plane.shell(&format!("kubectl wait --for=delete pod/{EXTRA_FORAGER} --timeout=2m"));
    }

    fn lose_a_foragers_volume(&self) {
        self.plane.shell(&format!("{UPGRADE} --set foragers.replicas=1"));
        self.delete_with_volume(FORAGER);
        self.plane.shell("kubectl wait --for=delete pod/ants-forager-1-0 --timeout=2m");
        self.run("returned", &json!({"run": "true"}));
    }

    fn restore_after_losing_all_queens(&self) {
        let uid = self.antfarm("cluster backups").expect("a list")["cluster_uid"].clone();
        self.kubelet.state().delayed = QUEENS.to_vec();
        for queen in QUEENS {
            self.delete_with_volume(queen);
        }
        self.kubelet.state().delayed.clear();
        self.await_log(QUEENS[0], "refused_by_foragers", 1);
        let switch = |maintenance| {
            self.plane.shell(&format!(
                "{UPGRADE} --no-hooks --set queens.maintenance={maintenance}
                 kubectl delete pods --wait=false -l app.kubernetes.io/instance=ants,app.kubernetes.io/component=queen
                 kubectl rollout status statefulset/ants-queen"
            ))
        };
        switch(true);
        let line = format!("antfarm cluster restore /srv/backups/{} --force --config $QUEEN_CONFIG", text(&uid));
        for queen in QUEENS {
            self.exec(queen, &line).expect("it restores");
        }
        switch(false);
        self.antfarm("graph wait first").expect("the backup has it");
        self.run("restored", &json!({"tool": "noop"}));
    }

    fn add_a_queen(&self) {
        self.await_health();
        let (before, host) = (self.ready_queens("/metadata/uid"), "ants-queen-3.ants-queens.farm.svc.cluster.local");
        self.pki("issue --queen-pods 4");
        self.plane.shell(UPGRADE);
        self.await_log("ants-queen-3", "queen started", 1);
        self.antfarm(&format!("cluster add --id 4 --http {host}:7101 --raft {host}:7201")).expect("it is added");
        wait_until("the promotion", TIMEOUT, || self.antfarm("cluster promote 4"));
        assert_eq!(items(&self.await_health()["members"]).filter(|member| member["voter"] == true).count(), 4);
        assert!(before.is_subset(&self.ready_queens("/metadata/uid")), "the others were not replaced");
    }
}

impl Operator<'_> {
    /// Runs the client against the clients' Service.
    fn antfarm(&self, line: &str) -> anyhow::Result<Value> {
        let options = "--json --timeout 1m --server https://ants.farm.svc.cluster.local:7101";
        Ok(self.plane.try_shell(&format!(". colony/client.env; antfarm {options} {line}"))?.parse()?)
    }

    fn pki(&self, line: &str) {
        self.plane.shell(&format!("antfarm pki {line} --dir colony; kubectl apply --filename colony/secrets.json"));
    }

    fn submit(&self, id: &str, node: &Value) {
        self.plane.scratch.write("graph.json", &json!({"id": id, "nodes": {"only": node}}).to_string());
        self.antfarm("submit graph.json").expect(id);
    }

    fn run(&self, id: &str, node: &Value) {
        self.submit(id, node);
        self.antfarm(&format!("graph wait {id}")).expect(id);
    }

    fn exec(&self, pod: &str, line: &str) -> anyhow::Result<String> {
        let prefix = self.kubelet.state().exec[pod].clone();
        output(Command::new("nsenter").args(prefix).args(["sh", "-c", line]))
    }

    /// kubectl's own wait can mistake a recreated object for the deleted one, and then never ends.
    fn delete_with_volume(&self, pod: &str) {
        let both = format!("pvc/data-{pod} pod/{pod}");
        let list = format!("kubectl get {both} --ignore-not-found --no-headers -o custom-columns=:metadata.uid");
        let old = self.plane.shell(&list);
        self.plane.shell(&format!("kubectl delete --wait=false {both}"));
        wait_until("the pod and its volume to be deleted", TIMEOUT, || {
            let current = self.plane.shell(&list);
            ensure!(!old.split_whitespace().any(|uid| current.contains(uid)), "{current}");
            Ok(())
        });
    }

    /// The distinct values of a field of the ready queens' pods.
    fn ready_queens(&self, field: &str) -> BTreeSet<String> {
        let objects = self.kubelet.objects();
        let queens = objects.all("Pod").filter(|pod| name(pod).contains("-queen-") && is_ready(pod));
        queens.filter_map(|pod| Some(pod.pointer(field)?.to_string())).collect()
    }

    fn await_health(&self) -> Value {
        wait_until("a healthy cluster", TIMEOUT, || {
            let status = self.antfarm("cluster status --all")?;
            ensure!(self.ready_queens("/metadata/uid").len() == items(&status["members"]).count(), "a pod is unready");
            Ok(status)
        })
    }

    fn await_phase(&self, pod: &str, phase: &str) {
        wait_until(phase, TIMEOUT, || {
            ensure!(self.kubelet.objects().named("Pod", pod).is_some_and(|pod| pod["status"]["phase"] == phase));
            Ok(())
        });
    }

    fn await_log(&self, pod: &str, message: &str, times: usize) {
        wait_until(&format!("{pod} to log {message:?}"), TIMEOUT, || {
            let log = std::fs::read_to_string(self.plane.scratch.path(&format!("{pod}.log")))?;
            ensure!(log.matches(message).count() >= times, "not yet");
            Ok(())
        });
    }
}
