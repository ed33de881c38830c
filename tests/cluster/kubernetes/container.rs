//! Runs a pod's container as PID 1 of new namespaces, with the user, variables and mounts of its spec.

use std::fs::{self, Permissions};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::os::unix::fs::{PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use antfarm_testkit::{binary, child_processes, wait_until};
use anyhow::ensure;
use serde_json::Value;

use super::control_plane::TIMEOUT;
use super::kubelet::Kubelet;
use super::objects::{Objects, items, name, text, uid};

/// Dropping it kills all its processes.
pub(super) struct Container {
    unshare: Child,
}

impl Container {
    pub(super) fn start(kubelet: &Kubelet, pod: &Value, host: &str) -> Self {
        let (plane, spec) = (kubelet.plane, &pod["spec"]["containers"][0]);
        assert!(pod["spec"]["containers"][1].is_null() && pod["spec"]["initContainers"].is_null(), "one container");
        sync_volumes(kubelet, pod);
        let access = |read_only: &Value| if *read_only == true { "ro" } else { "rw" };
        let mut command = plane.command(host, "setpriv");
        command.args("--pdeathsig=KILL unshare --mount --pid --fork --kill-child --mount-proc sh -c".split(' '));
        command.args([include_str!("container.sh"), "container.sh"]).arg(plane.scratch.path("root"));
        command.arg(access(&spec["securityContext"]["readOnlyRootFilesystem"])).arg(binary());
        for mount in items(&spec["volumeMounts"]) {
            assert!(mount["subPath"].is_null() && mount["subPathExpr"].is_null(), "{mount}");
            let volume = items(&pod["spec"]["volumes"]).find(|volume| volume["name"] == mount["name"]);
            command.arg(directory(kubelet, pod, volume.expect("a volume")));
            command.args([text(&mount["mountPath"]), access(&mount["readOnly"])]);
        }
        let [user, group, files] = ["runAsUser", "runAsGroup", "fsGroup"].map(|id| &pod["spec"]["securityContext"][id]);
        let prefix = format!(
            "setpriv --reuid={user} --regid={group} --groups={files} --no-new-privs --bounding-set=-all \
             --pdeathsig=keep env -i PATH=/opt:/usr/bin:/bin"
        );
        let variables = variables(&kubelet.objects(), pod);
        let mut prefix: Vec<_> = prefix.split(' ').map(str::to_owned).collect();
        prefix.extend(variables.iter().map(|(name, value)| format!("{name}={value}")));
        let words = items(&spec["command"]).chain(items(&spec["args"])).map(|word| expand(text(word), &variables));
        command.arg("--").args(&prefix).args(words).stdout(plane.log(name(pod))).stderr(plane.log(name(pod)));
        let mut container = Self { unshare: command.spawn().expect("unshare can be run") };
        let pid = wait_until("the container", TIMEOUT, || {
            let pid = container.pid();
            ensure!(pid.is_some() || container.outcome().is_some(), "it has no process");
            Ok(pid)
        });
        let Some(pid) = pid else { return container };
        let enter = ["--mount", "--pid", "--net", "--root", "--wd", &format!("--target={pid}")].map(str::to_owned);
        kubelet.state().exec.insert(name(pod).to_owned(), [&enter[..], &prefix].concat());
        container
    }

    /// Whether it succeeded, once it has exited.
    pub(super) fn outcome(&mut self) -> Option<bool> {
        self.unshare.try_wait().expect("a child process").map(|status| status.success())
    }

    pub(super) fn terminate(&self) {
        if let Some(pid) = self.pid() {
            Command::new("kill").arg(pid.to_string()).status().expect("kill can be run");
        }
    }

    fn pid(&self) -> Option<i32> {
        child_processes(self.unshare.id().cast_signed()).first().map(|(pid, _)| *pid)
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        let _ = self.unshare.kill().and_then(|()| self.unshare.wait()); // it may have exited
    }
}

fn variables(objects: &Objects, pod: &Value) -> Vec<(String, String)> {
    let mut all = Vec::new();
    for variable in items(&pod["spec"]["containers"][0]["env"]) {
        let value = if let Some(source) = variable["valueFrom"].get("secretKeyRef") {
            objects.files("Secret", &source["name"]).expect("a Secret")[text(&source["key"])].clone()
        } else if let Some(source) = variable["valueFrom"].get("fieldRef") {
            text(text(&source["fieldPath"]).split('.').fold(pod, |object, key| &object[key])).to_owned()
        } else {
            expand(text(&variable["value"]), &all)
        };
        all.push((text(&variable["name"]).to_owned(), value));
    }
    all
}

fn expand(word: &str, variables: &[(String, String)]) -> String {
    variables.iter().fold(word.to_owned(), |word, (name, value)| word.replace(&format!("$({name})"), value))
}

/// Creates a pod's volumes. Like a kubelet, it updates all files of one at once, by replacing the link `..data`.
pub(super) fn sync_volumes(kubelet: &Kubelet, pod: &Value) {
    let number = |value: &Value| value.as_u64().and_then(|number| u32::try_from(number).ok()).expect("a number");
    let grant = |path: &Path, mode| {
        chown(path, None, Some(number(&pod["spec"]["securityContext"]["fsGroup"])))?;
        fs::set_permissions(path, Permissions::from_mode(mode))
    };
    let sync = |volume: &Value| {
        let root = directory(kubelet, pod, volume);
        fs::create_dir_all(&root)?;
        grant(&root, 0o2775)?;
        let (files, source) = match (volume.get("secret"), volume.get("configMap")) {
            (Some(source), _) => (kubelet.objects().files("Secret", &source["secretName"]), source),
            (_, Some(source)) => (kubelet.objects().files("ConfigMap", &source["name"]), source),
            _ if volume.get("emptyDir").or(volume.get("persistentVolumeClaim")).is_some() => return Ok(()),
            _ => panic!("an unexpected volume, such as an API token: {volume}"),
        };
        let version = PathBuf::from(format!("..{}", BuildHasherDefault::<DefaultHasher>::new().hash_one(&files)));
        let is_current = root.join("..data").read_link().is_ok_and(|current| current == version);
        let Some(files) = files.filter(|_| !is_current) else { return Ok(()) };
        fs::create_dir_all(root.join(&version))?;
        for (key, content) in files {
            let file = root.join(&version).join(&key);
            fs::write(&file, content)?;
            grant(&file, number(&source["defaultMode"]))?;
            if !root.join(&key).is_symlink() {
                symlink(format!("..data/{key}"), root.join(&key))?;
            }
        }
        symlink(&version, root.join("..next"))?;
        fs::rename(root.join("..next"), root.join("..data"))
    };
    items(&pod["spec"]["volumes"]).try_for_each(sync).expect("the volumes can be written");
}

/// A claim that was deleted and created again has a new, empty directory.
fn directory(kubelet: &Kubelet, pod: &Value, volume: &Value) -> PathBuf {
    let (objects, claim) = (kubelet.objects(), volume["persistentVolumeClaim"]["claimName"].as_str());
    let owner = claim.and_then(|claim| objects.named("PersistentVolumeClaim", claim)).unwrap_or(pod);
    kubelet.plane.scratch.path("volumes").join(uid(owner)).join(claim.unwrap_or(text(&volume["name"])))
}
