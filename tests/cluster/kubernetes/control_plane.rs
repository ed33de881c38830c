//! A real Kubernetes control plane, on the loopback interface of a network namespace without a route out.

use std::fs::File;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use antfarm_testkit::{Hosts, Scratch, binary, print_log_tails, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use super::{CHART, offline};
use crate::support::server::Server;

pub(super) const TIMEOUT: Duration = Duration::from_mins(3);

/// The host of the control plane and the operator. The other hosts are numbered on, and each serves one pod.
pub(super) const HOST: &str = "0";

const MAX_PODS: usize = 96;
const SERVER: &str = "https://127.0.0.1:6443";
const TOKEN: &str = "test-token";

const SERVERS: [&str; 2] = [
    "etcd --data-dir=etcd --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379
     --listen-peer-urls=http://127.0.0.1:2380",
    "kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --advertise-address=10.0.0.1
     --endpoint-reconciler-type=none --service-cluster-ip-range=10.1.0.0/24 --token-auth-file=tokens.csv
     --tls-cert-file=pki/localhost/queen/cert.pem --tls-private-key-file=pki/localhost/queen/key.pem
     --service-account-issuer=test --service-account-key-file=pki/localhost/queen/cert.pem
     --service-account-signing-key-file=pki/localhost/queen/key.pem --authorization-mode=RBAC
     --disable-admission-plugins=TaintNodesByCondition",
];

const CONTROLLERS: [&str; 2] = [
    "kube-scheduler --kubeconfig=kubeconfig --secure-port=0 --leader-elect=false",
    "kube-controller-manager --kubeconfig=kubeconfig --secure-port=0 --leader-elect=false
     --controllers=statefulset,disruption,job,endpointslice,garbagecollector,serviceaccount
     --controllers=persistentvolume-binder,pvc-protection",
];

pub(super) struct ControlPlane {
    processes: Vec<Server>,
    pub(super) hosts: Hosts,
    pub(super) scratch: Scratch,
}

impl ControlPlane {
    /// Starts a cluster with four nodes, whose namespace `farm` enforces the restricted Pod Security level.
    pub(super) fn start() -> Self {
        let names: Vec<_> = (0..=MAX_PODS).map(|number| number.to_string()).collect();
        let (hosts, scratch) = (Hosts::new(&names.iter().map(String::as_str).collect::<Vec<_>>()), Scratch::new());
        let _ = offline(&scratch, "cluster init --queen localhost --out pki").exits(0); // for a certificate
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": SERVER, "certificate-authority": "pki/ca.pem"}}],
            "users": [{"name": "test", "user": {"token": TOKEN}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": "farm"}}],
        });
        scratch.write("kubeconfig", &kubeconfig.to_string());
        scratch.write("tokens.csv", &format!("{TOKEN},test,1,system:masters\n"));
        scratch.write("hosts", "");
        scratch.write("nsswitch.conf", "hosts: files\n");
        scratch.write("cluster.json", &cluster_objects().to_string());
        let mut plane = Self { processes: Vec::new(), hosts, scratch };
        plane.spawn(SERVERS);
        wait_until("the API server", TIMEOUT, || {
            plane.processes.iter_mut().for_each(Server::assert_running);
            plane.request(&[], &["/readyz".to_owned()])
        });
        plane.shell("kubectl create --filename cluster.json");
        plane.spawn(CONTROLLERS);
        plane
    }

    /// Runs the operator's commands, which see the cluster's DNS names, and returns their output.
    pub(super) fn try_shell(&self, lines: &str) -> anyhow::Result<String> {
        let prelude = r#"mount --bind hosts /etc/hosts; mount --bind nsswitch.conf /etc/nsswitch.conf
                         antfarm() { "$BINARY" "$@"; }"#;
        let mut command = self.command(HOST, "timeout");
        command.arg(TIMEOUT.as_secs().to_string()).args(["unshare", "--mount", "sh", "-euc"]);
        command.env("HOME", self.scratch.folder()).env("KUBECONFIG", self.scratch.path("kubeconfig"));
        output(command.env("BINARY", binary()).env("CHART", CHART).arg(format!("{prelude}\n{lines}")))
    }

    pub(super) fn shell(&self, lines: &str) -> String {
        self.try_shell(lines).unwrap_or_else(|error| panic!("{lines}: {error}"))
    }

    /// Calls the API server with curl, which starts much faster than kubectl.
    pub(super) fn request(&self, options: &[&str], paths: &[String]) -> anyhow::Result<String> {
        let mut curl = self.command(HOST, "curl");
        curl.args(["--disable", "--silent", "--fail-with-body", "--fail-early", "--max-time", "30"]);
        curl.args(["--cacert", "pki/ca.pem", "--oauth2-bearer", TOKEN]).args(options);
        output(curl.args(paths.iter().map(|path| format!("{SERVER}{path}"))))
    }

    /// A command on a host, with no other variable than `PATH`.
    pub(super) fn command(&self, host: &str, program: &str) -> Command {
        let mut command = self.hosts.command(host, program);
        command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command.current_dir(self.scratch.folder()).stdin(Stdio::null());
        command
    }

    pub(super) fn unplug(&self, host: &str) {
        output(self.command(host, "ip").args(["link", "set", "eth0", "down"])).expect("the link exists");
    }

    pub(super) fn log(&self, name: &str) -> File {
        File::options().create(true).append(true).open(self.log_path(name)).expect("a log")
    }

    fn log_path(&self, name: &str) -> PathBuf {
        self.scratch.path(&format!("{name}.log"))
    }

    fn spawn(&mut self, lines: [&str; 2]) {
        for line in lines {
            let words: Vec<_> = line.split_whitespace().collect();
            let mut command = Server::command_with(|wrapper| self.command(HOST, wrapper), words[0]);
            command.args(&words[1..]);
            self.processes.push(Server::spawn(command, &self.log_path(words[0])));
        }
    }
}

impl Drop for ControlPlane {
    fn drop(&mut self) {
        self.processes.clear();
        if std::thread::panicking() {
            print_log_tails(self.scratch.folder());
        }
    }
}

pub(super) fn output(command: &mut Command) -> anyhow::Result<String> {
    let output = command.output()?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    ensure!(output.status.success(), "{}\n{stdout}{}", output.status, String::from_utf8_lossy(&output.stderr));
    Ok(stdout.into_owned())
}

/// What a cluster has before the installation. The Prometheus Operator's kinds accept any content.
fn cluster_objects() -> Value {
    let labels = json!({"pod-security.kubernetes.io/enforce": "restricted"});
    let mut items =
        vec![json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "farm", "labels": labels}})];
    items.extend(["a", "b", "c", "d"].map(|name| {
        json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
               "status": {"capacity": {"cpu": "8", "memory": "16Gi", "pods": "20"}}})
    }));
    items.extend((0..16).map(|number| {
        json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": format!("volume-{number}")},
               "spec": {"capacity": {"storage": "20Gi"}, "accessModes": ["ReadWriteOnce", "ReadWriteMany"],
                        "hostPath": {"path": "/unused"}}})
    }));
    items.extend(["store", "backups"].map(|name| {
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
               "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}})
    }));
    items.extend([("PodMonitor", "podmonitors"), ("PrometheusRule", "prometheusrules")].map(|(kind, plural)| {
        let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
        json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
               "metadata": {"name": format!("{plural}.monitoring.coreos.com")},
               "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                        "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}]}})
    }));
    json!({"apiVersion": "v1", "kind": "List", "items": items})
}
