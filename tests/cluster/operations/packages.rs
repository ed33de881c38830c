//! A host installed from the `.deb` or the tarball runs a graph, even if an older installation ran both daemons as the
//! user `antfarm`.

use std::path::Path;
use std::time::Duration;

use antfarm_testkit::{Command, Scratch, Turn, binary};

/// Both scripts mostly compress or unpack a large test binary, so their time grows with the load on the machine.
const SCRIPT_TIMEOUT: Duration = Duration::from_mins(10);

#[test]
#[ignore = "needs root, iproute2 and dpkg-dev"]
fn a_host_installed_from_a_package_runs_a_graph() {
    let (_turn, scratch) = (Turn::take(), Scratch::new());
    let tests = Path::new(env!("CARGO_MANIFEST_DIR"));
    let arguments = [Path::new("--binary"), binary(), Path::new("--out"), scratch.folder()];
    let package = Command::with_binary(&tests.join("../deploy/package.sh"), arguments);
    let _ = package.env("ANTFARM_PACKAGE_FAST", "1").within(SCRIPT_TIMEOUT).run().exits(0);
    let check = Command::with_binary(&tests.join("cluster/operations/packages/check.sh"), [scratch.folder()]);
    let _ = check.within(SCRIPT_TIMEOUT).run().exits(0);
}
