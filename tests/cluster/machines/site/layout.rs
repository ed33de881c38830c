//! Prepares the environment that `docs/deploy.md` assumes: each host's directories, a workstation, and stand-ins for
//! systemctl, ssh and scp.

use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use antfarm_testkit::{Hosts, Scratch, binary};

use super::{HOSTS, WORKSTATION};

/// The directories of which each host has its own copy. All other paths come from the real machine, with an overlay on
/// `/usr`.
pub(super) const PRIVATE_FOLDERS: [&str; 5] = ["etc", "usr/local/bin", "var/lib", "var/log", "var/tmp"];

/// The directory that all hosts share, like a network file system. It holds the ledger.
pub(super) const SHARED_FOLDER: &str = "srv";

/// The entries of `/etc` that are copied to each host.
const ETC_ENTRIES: [&str; 5] = ["passwd", "group", "login.defs", "nsswitch.conf", "alternatives"];

/// Creates the directories of all hosts and the workstation, and the stand-in programs.
pub(super) fn lay_out(scratch: &Scratch, hosts: &Hosts) {
    let folder = |path: &Path| std::fs::create_dir_all(path).expect("a temporary folder can be written");
    let mode = |path: &Path, mode| {
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).expect("an own file can be changed");
    };
    let program = |path: &Path, text: &str| {
        std::fs::write(path, text).expect("a temporary folder can be written");
        mode(path, 0o755);
    };
    for host in HOSTS {
        let root = scratch.path(&hosts.address(host).to_string());
        for own in PRIVATE_FOLDERS {
            folder(&root.join(own));
        }
        symlink(&root, scratch.path(host)).expect("a link can be made");
        let etc = root.join("etc");
        std::fs::write(etc.join("hosts"), host_names(hosts, host)).expect("a temporary folder can be written");
        folder(&etc.join("systemd/system"));
        folder(&etc.join("profile.d"));
        std::fs::write(etc.join("profile"), include_str!("profile")).expect("a temporary folder can be written");
        let entries = ETC_ENTRIES.map(|name| format!("/etc/{name}"));
        let mut copy = Command::new("cp");
        copy.args(["--archive", "--dereference"]).args(entries).arg(&etc).stderr(Stdio::null());
        copy.status().expect("cp can be run"); // not every system has all of them
        program(&root.join("usr/local/bin/systemctl"), include_str!("systemctl.sh"));
    }
    folder(&scratch.path(SHARED_FOLDER));
    mode(&scratch.path(SHARED_FOLDER), 0o1777);
    folder(&scratch.path("bin"));
    program(&scratch.path("bin/scp"), include_str!("scp.sh"));
    program(&scratch.path("bin/ssh"), include_str!("ssh.sh"));
    symlink(binary(), scratch.path("bin/antfarm")).expect("a link can be made");
    scratch.write("hosts", &host_names(hosts, WORKSTATION));
    folder(&scratch.path(WORKSTATION));
    symlink(tarball(), scratch.path(WORKSTATION).join("antfarm.tar.gz")).expect("a link can be made");
}

/// The `/etc/hosts` of a host. As on Debian, the host's own name resolves to loopback.
fn host_names(hosts: &Hosts, own: &str) -> String {
    let line =
        |host: &str| format!("{} {host}\n", if host == own { [127, 0, 1, 1].into() } else { hosts.address(host) });
    HOSTS.map(line).concat()
}

/// The release tarball of the binary under test, built once per test process.
fn tarball() -> &'static Path {
    static TARBALL: LazyLock<PathBuf> = LazyLock::new(|| {
        let mut package = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/package.sh"));
        package.arg("--binary").arg(binary()).arg("--out").arg(Path::new(env!("CARGO_TARGET_TMPDIR")).join("machines"));
        let output = package.arg("tar").env("ANTFARM_PACKAGE_FAST", "1").output().expect("the script can be run");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).trim_end().into()
    });
    &TARBALL
}
