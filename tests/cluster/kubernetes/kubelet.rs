//! A stand-in for the kubelets and the cluster's DNS. It knows only what the API server returns.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, Scope};
use std::time::Duration;

use serde_json::Deserializer;

use super::control_plane::ControlPlane;
use super::objects::{Objects, is_ready, items, name, text, uid};
use super::pod;

pub(super) const SYNC_INTERVAL: Duration = Duration::from_millis(300);

pub(super) struct Kubelet<'a> {
    pub(super) plane: &'a ControlPlane,
    state: Mutex<State>,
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
    objects: Arc<Objects>,
    is_stopping: bool,
}

/// Stops all threads when the test ends or panics.
struct StopOnDrop<'a>(&'a Kubelet<'a>);

impl Kubelet<'_> {
    /// Runs the scheduled pods until `test` returns.
    pub(super) fn run(plane: &ControlPlane, test: impl FnOnce(&Kubelet)) {
        let kubelet = &Kubelet { plane, state: Mutex::default() };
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

    fn sync<'a>(&'a self, scope: &'a Scope<'a, '_>) {
        let kinds = ["pods", "configmaps", "persistentvolumeclaims", "secrets?fieldSelector=type=Opaque"];
        let mut paths = kinds.map(|kind| format!("/api/v1/namespaces/farm/{kind}")).to_vec();
        paths.push("/apis/discovery.k8s.io/v1/namespaces/farm/endpointslices".to_owned());
        let mut started = BTreeSet::new();
        while !self.is_stopping() {
            thread::sleep(SYNC_INTERVAL);
            let lists = self.plane.request(&[], &paths).expect("the API server responds");
            let objects = Arc::new(Objects(Deserializer::from_str(&lists).into_iter().flatten().collect()));
            self.publish_names(&objects);
            let ready = objects.all("Pod").filter(|pod| name(pod).contains("-queen-") && is_ready(pod)).count();
            let mut state = self.state();
            (state.objects, state.fewest_ready) = (objects.clone(), state.fewest_ready.min(ready));
            for pod in objects.all("Pod").filter(|pod| pod["spec"]["nodeName"].is_string()) {
                if !state.delayed.contains(&name(pod)) && started.insert(uid(pod).to_owned()) {
                    let (pod, host) = (pod.clone(), started.len().to_string());
                    scope.spawn(move || pod::run(self, &pod, &host));
                }
            }
        }
    }

    /// Writes the ready endpoints into the file that all pods have as `/etc/hosts`.
    fn publish_names(&self, objects: &Objects) {
        let mut lines = Vec::new();
        for slice in objects.all("EndpointSlice") {
            let service = text(&slice["metadata"]["labels"]["kubernetes.io/service-name"]);
            for endpoint in items(&slice["endpoints"]).filter(|it| it["conditions"]["ready"] == true) {
                let host = endpoint["hostname"].as_str().map(|host| format!("{host}.")).unwrap_or_default();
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
    }
}
