//! The life of one pod: probes, restarts, its reported status and a graceful deletion.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::container::{Container, sync_volumes};
use super::control_plane::{HOST, output};
use super::kubelet::Kubelet;
use super::objects::{items, name, text, uid};

struct Pod<'a> {
    kubelet: &'a Kubelet<'a>,
    object: &'a Value,
    address: String,
    reported: Value,
}

struct Probe<'a> {
    spec: &'a Value,
    due: Instant,
    /// The latest result, and how often in a row it occurred.
    streak: (bool, u64),
    /// The latest result that reached its threshold.
    verdict: Option<bool>,
}

/// Runs a pod on `host` until it is deleted. Afterwards, packets to its address are lost.
pub(super) fn run(kubelet: &Kubelet, object: &Value, host: &str) {
    let (plane, address) = (kubelet.plane, kubelet.plane.hosts.address(host).to_string());
    let mut pod = Pod { kubelet, object, address, reported: Value::Null };
    loop {
        let mut container = Container::start(kubelet, object, host);
        let has_succeeded = pod.supervise(&mut container);
        if pod.is_deleted() || object["spec"]["restartPolicy"] == "Never" {
            pod.report(if has_succeeded { "Succeeded" } else { "Failed" }, false);
            break;
        }
        kubelet.state().restarted.push(name(object).to_owned());
    }
    plane.unplug(host);
    while !pod.is_deleted() && kubelet.next_round() {}
    let options = json!({"gracePeriodSeconds": 0, "preconditions": {"uid": uid(object)}});
    pod.send("DELETE", "", "json", &options);
}

impl Pod<'_> {
    /// Returns once the container has exited or must be killed, with whether it succeeded.
    fn supervise(&mut self, container: &mut Container) -> bool {
        let spec = &self.object["spec"];
        let [mut startup, mut liveness, mut readiness] = ["startupProbe", "livenessProbe", "readinessProbe"]
            .map(|kind| &spec["containers"][0][kind])
            .map(|spec| Probe { spec, due: after(&spec["initialDelaySeconds"]), streak: (false, 0), verdict: None });
        let mut kill_at = None;
        while self.kubelet.next_round() && kill_at.is_none_or(|at| Instant::now() < at) {
            if let Some(has_succeeded) = container.outcome() {
                return has_succeeded;
            }
            sync_volumes(self.kubelet, self.object);
            let has_started = startup.verdict == Some(true) || self.poll(&mut startup) == Some(true);
            let is_dead = startup.verdict == Some(false) || has_started && self.poll(&mut liveness) == Some(false);
            self.report("Running", has_started && self.poll(&mut readiness) == Some(true));
            if kill_at.is_none() && (is_dead || self.is_deleted()) {
                container.terminate();
                kill_at = Some(after(&spec["terminationGracePeriodSeconds"]));
            }
        }
        false
    }

    fn poll(&self, probe: &mut Probe) -> Option<bool> {
        if probe.spec.is_null() {
            return Some(true);
        }
        if probe.due <= Instant::now() {
            let (get, mut curl) = (&probe.spec["httpGet"], self.kubelet.plane.command(HOST, "curl"));
            let port = items(&self.object["spec"]["containers"][0]["ports"]).find(|port| port["name"] == get["port"]);
            let port = &port.expect("the probe names a port")["containerPort"];
            curl.args(["--disable", "--fail", "--insecure", "--max-time", &probe.spec["timeoutSeconds"].to_string()]);
            curl.arg(format!("{}://{}:{port}{}", text(&get["scheme"]), self.address, text(&get["path"])));
            let passed = output(&mut curl).is_ok();
            probe.due = after(&probe.spec["periodSeconds"]);
            probe.streak = (passed, if probe.streak.0 == passed { probe.streak.1 + 1 } else { 1 });
            if probe.spec[if passed { "successThreshold" } else { "failureThreshold" }] == probe.streak.1 {
                probe.verdict = Some(passed);
            }
        }
        probe.verdict
    }

    fn is_deleted(&self) -> bool {
        let is_live = |pod: &Value| uid(pod) == uid(self.object) && pod["metadata"]["deletionTimestamp"].is_null();
        self.kubelet.is_stopping() || !self.kubelet.objects().all("Pod").any(is_live)
    }

    fn report(&mut self, phase: &str, is_ready: bool) {
        let conditions = json!([{"type": "Ready", "status": if is_ready { "True" } else { "False" }}]);
        let status = json!({"phase": phase, "podIP": self.address, "conditions": conditions});
        let patch = json!({"metadata": {"uid": uid(self.object)}, "status": status});
        if patch != self.reported && self.send("PATCH", "/status", "strategic-merge-patch+json", &patch) {
            self.reported = patch;
        }
    }

    /// Returns whether the request succeeded. It fails if a controller has already removed the pod.
    fn send(&self, method: &str, suffix: &str, format: &str, body: &Value) -> bool {
        let (header, body) = (format!("Content-Type: application/{format}"), body.to_string());
        let path = format!("/api/v1/namespaces/farm/pods/{}{suffix}", name(self.object));
        self.kubelet.plane.request(&["--request", method, "--header", &header, "--data", &body], &[path]).is_ok()
    }
}

fn after(seconds: &Value) -> Instant {
    Instant::now() + Duration::from_secs(seconds.as_u64().unwrap_or(0))
}
