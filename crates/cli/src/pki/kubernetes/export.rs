//! Derives the chart's Secrets and values from a cluster directory.

use antfarm_cli_support::cluster_dir::{self, ClusterDir, PUBLIC, SECRET, quoted};
use serde_json::{Value, json};

use super::{MAX_FORAGERS, Release};
use crate::pki::hosts::{Daemon, Inventory};

/// The pods that the directory has, with their numbers. It can also have hosts outside Kubernetes.
struct Pods<'a> {
    queens: Vec<(u16, &'a Daemon)>,
    foragers: Vec<(u16, &'a Daemon)>,
}

impl Release {
    /// Writes `secrets.json` and `values.json`, and returns the command that applies the Secrets.
    pub(in crate::pki) fn export(&self, dir: &ClusterDir) -> anyhow::Result<String> {
        let inventory = Inventory::read(&dir.0)?;
        let find = |host: String| inventory.daemons.iter().find(|daemon| daemon.host == host);
        let pods = Pods {
            queens: (0..u16::MAX).map_while(|number| Some((number, find(self.queen_host(number))?))).collect(),
            foragers: (0..MAX_FORAGERS).filter_map(|number| Some((number, find(self.forager_pod(number))?))).collect(),
        };
        let secrets = dir.0.join("secrets.json");
        cluster_dir::write(&secrets, &format!("{:#}\n", self.secrets(&inventory, &pods)?), SECRET)?;
        cluster_dir::write(&dir.0.join("values.json"), &format!("{:#}\n", self.values(&inventory, &pods)), PUBLIC)?;
        Ok(format!("kubectl apply --filename {}", quoted(&secrets.to_string_lossy())))
    }

    /// The command that installs the chart.
    pub(in crate::pki) fn install_command(&self, dir: &ClusterDir) -> String {
        let (Self { name, namespace, .. }, values) = (self, quoted(&dir.0.join("values.json").to_string_lossy()));
        format!("helm install {name} deploy/helm --namespace {namespace} --values {values} --set image=IMAGE")
    }

    /// Each forager has a Secret of its own, because its programs can read whatever its pod mounts. The queens share
    /// one, as each of them can change the whole state anyway.
    fn secrets(&self, Inventory { dir, queens, .. }: &Inventory, pods: &Pods) -> anyhow::Result<Value> {
        let roots = json!({"ca.pem": cluster_dir::read(&dir.ca())?});
        let signers = json!({"ca.pem": cluster_dir::read(&dir.daemon_ca())?});
        let add_files = |data: &mut Value, daemon: &Daemon, prefix: &str| {
            for file in ["cert.pem", "key.pem"] {
                let path = dir.credentials(&daemon.host, &daemon.identity).join(file);
                data[format!("{prefix}{file}")] = cluster_dir::read(&path)?.into();
            }
            anyhow::Ok(())
        };
        let mut data = signers.clone();
        data["bootstrap-token-sha256"] = json!(queens[0].1.bootstrap_token_sha256);
        for (ordinal, queen) in &pods.queens {
            add_files(&mut data, queen, &format!("{}-queen-{ordinal}.", self.name))?;
        }
        let mut items = vec![self.secret("ca", &roots), self.secret("queen", &data)];
        items.extend(dir.token().map(|token| self.secret("token", &json!({"token": token}))));
        for (number, forager) in &pods.foragers {
            let mut data = signers.clone();
            add_files(&mut data, forager, "")?;
            items.push(self.secret(&format!("forager-{number}"), &data));
        }
        Ok(json!({"apiVersion": "v1", "kind": "List", "items": items}))
    }

    fn secret(&self, suffix: &str, data: &Value) -> Value {
        let labels = json!({"app.kubernetes.io/name": "antfarm", "app.kubernetes.io/instance": self.name});
        let metadata =
            json!({"name": format!("{}-{suffix}", self.name), "namespace": self.namespace, "labels": labels});
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data})
    }

    fn values(&self, inventory: &Inventory, pods: &Pods) -> Value {
        let (config, options) = &inventory.queens[0];
        let port = |address: &str| address.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
        json!({
            "name": self.name,
            "namespace": self.namespace,
            "clusterDomain": self.domain,
            "issuedFor": {"name": self.name, "clusterDomain": self.domain},
            "ports": {"http": port(&config.http), "raft": port(&config.raft.address)},
            "queens": {
                "replicas": pods.queens.len(),
                "certificates": pods.queens.len(),
                "listenAddress": if inventory.uses_ipv6() { "[::]" } else { "0.0.0.0" },
                "founders": config.initial_members.len(),
                "config": {"drills": {"enabled": options.drills_enabled}},
            },
            "foragers": {"certificates": pods.foragers.last().map_or(0, |(number, _)| number + 1)},
            "store": options.store().map_or(json!({}), |store| json!(store)),
        })
    }
}
