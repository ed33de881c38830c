//! A stand-in for the kubelets and the cluster's DNS. It knows only what the API server returns.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::File;
use std::io::Write as _;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, Scope};
use std::time::{Duration, Instant};

use serde_json::{Deserializer, Value};

use super::control_plane::ControlPlane;
use super::objects::{Objects, is_ready, items, name, text, uid};
use super::pod;

const SYNC_INTERVAL: Duration = Duration::from_millis(300);

/// How long a pod's name keeps its previous address, or stays unknown, as in a DNS cache.
const DNS_DELAY: Duration = Duration::from_secs(3);

pub(super) struct Kubelet<'a> {
    pub(super) plane: &'a ControlPlane,
    state: Mutex<State>,
    stopped: Condvar,
}

#[derive(Default)]
pub(super) struct State {
    /// Pods that do not start yet, as during a slow image pull.
    pub(super) delayed: Vec<&'static str>,
    /// The lowest number of ready queens since the test set this field.
    pub(super) fewest_ready: usize,
    /// For each pod, the start of a command line that runs a program in its container.
    pub(super) exec: BTreeMap<String, Vec<String>>,
    /// The pods whose container had to be restarted.
    pub(super) restarted: Vec<String>,
    /// The host of each pod.
    hosts: BTreeMap<String, String>,
    objects: Arc<Objects>,
    is_stopping: bool,
}

/// Stops all threads when the test ends or panics.
struct StopOnDrop<'a>(&'a Kubelet<'a>);

impl Kubelet<'_> {
    /// Runs the scheduled pods until `test` returns.
    pub(super) fn run(plane: &ControlPlane, test: impl FnOnce(&Kubelet)) {
        let kubelet = &Kubelet { plane, state: Mutex::default(), stopped: Condvar::new() };
        thread::scope(|scope| {
            let _stop = StopOnDrop(kubelet);
            scope.spawn(move || kubelet.sync(scope));
            test(kubelet);
        });
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn objects(&self) -> Arc<Objects> {
        self.state().objects.clone()
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.state().is_stopping
    }

    /// Waits until the next poll is due. Returns `false` as soon as the test has ended.
    pub(super) fn next_round(&self) -> bool {
        let waited = self.stopped.wait_timeout_while(self.state(), SYNC_INTERVAL, |state| !state.is_stopping);
        waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    /// Drops a pod's packets, as if its node had failed, so that its peers see no connection close.
    pub(super) fn unplug(&self, pod: &str) {
        let host = self.state().hosts[pod].clone();
        self.plane.unplug(&host);
    }

    fn sync<'a>(&'a self, scope: &'a Scope<'a, '_>) {
        let kinds = ["pods", "configmaps", "persistentvolumeclaims", "secrets?fieldSelector=type=Opaque"];
        let mut paths = kinds.map(|kind| format!("/api/v1/namespaces/farm/{kind}")).to_vec();
        paths.push("/apis/discovery.k8s.io/v1/namespaces/farm/endpointslices".to_owned());
        let (mut started, mut recent) = (BTreeSet::new(), VecDeque::new());
        while self.next_round() {
            let lists = self.plane.request(&[], &paths).expect("the API server responds");
            let objects = Arc::new(Objects(Deserializer::from_str(&lists).into_iter().flatten().collect()));
            recent.retain(|(at, _): &(Instant, _)| at.elapsed() < DNS_DELAY);
            recent.push_back((Instant::now(), objects.clone()));
            self.publish_names(&objects, &recent[0].1);
            let ready = objects.all("Pod").filter(|pod| name(pod).contains("-queen-") && is_ready(pod)).count();
            let mut state = self.state();
            (state.objects, state.fewest_ready) = (objects.clone(), state.fewest_ready.min(ready));
            for pod in objects.all("Pod").filter(|pod| pod["spec"]["nodeName"].is_string()) {
                if !state.delayed.contains(&name(pod)) && started.insert(uid(pod).to_owned()) {
                    let (pod, host) = (pod.clone(), started.len().to_string());
                    state.hosts.insert(name(&pod).to_owned(), host.clone());
                    scope.spawn(move || pod::run(self, &pod, &host));
                }
            }
        }
    }

    /// Writes the ready endpoints into the file that all pods have as `/etc/hosts`.
    fn publish_names(&self, current: &Objects, cached: &Objects) {
        let is_headless = |slice: &&Value| slice["metadata"]["labels"]["service.kubernetes.io/headless"].is_string();
        let proxied = current.all("EndpointSlice").filter(|slice| !is_headless(slice));
        let mut lines = Vec::new();
        for slice in proxied.chain(cached.all("EndpointSlice").filter(is_headless)) {
            let service = text(&slice["metadata"]["labels"]["kubernetes.io/service-name"]);
            for endpoint in items(&slice["endpoints"]).filter(|it| it["conditions"]["ready"] == true) {
                let host = endpoint["hostname"].as_str().map_or_default(|host| format!("{host}."));
                lines.push(format!("{} {host}{service}.farm.svc.cluster.local\n", text(&endpoint["addresses"][0])));
            }
        }
        // A mounted file cannot be replaced, and truncating it would hide all names for a moment.
        let file = File::options().write(true).open(self.plane.scratch.path("hosts"));
        file.and_then(|mut file| file.write_all(format!("{:\n<2048}", lines.concat()).as_bytes())).expect("a file");
    }
}

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.state().is_stopping = true;
        self.0.stopped.notify_all();
    }
}
