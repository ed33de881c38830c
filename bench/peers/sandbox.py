"""Confines a measurement's processes to their own namespaces and temporary directory."""

import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

INSIDE = "ANTFARM_PEERS_INSIDE"
UNSHARE = ["unshare", "--net", "--uts", "--pid", "--fork", "--mount-proc"]


def isolate() -> None:
    """Runs this command again as PID 1 of new namespaces, and returns only there. Its exit kills all it started."""
    if INSIDE in os.environ and os.getpid() == 1:
        threading.Thread(target=exit_with_parent, daemon=True).start()
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        socket.sethostname("localhost")  # HyperQueue connects to the host name.
        return
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    path = os.pathsep.join(map(os.path.abspath, [os.path.dirname(sys.executable), *os.get_exec_path()]))
    with tempfile.TemporaryDirectory(prefix="peers-") as folder:
        bench = Path(__file__).parent.parent
        packages = os.pathsep.join([str(bench), str(bench.parent / "python" / "src")])
        env = os.environ | {INSIDE: "1", "HOME": folder, "TMPDIR": folder, "PATH": path, "PYTHONPATH": packages}
        if binary := shutil.which(env.get("ANTFARM_BIN", "")):
            env["ANTFARM_BIN"] = os.path.abspath(binary)
        command = [*UNSHARE, sys.executable, "-B", "-m", "peers", *sys.argv[1:]]
        # Leaving this block closes the pipe and waits, so no process outlives the directory.
        with subprocess.Popen(command, stdin=subprocess.PIPE, cwd=folder, env=env, start_new_session=True) as child:
            status = child.wait()
        if status:
            for log in sorted(Path(folder).glob("*.log")):
                for line in log.read_text(errors="replace").splitlines()[-10:]:
                    print(f"{log.name}: {line}", file=sys.stderr)
    sys.exit(status)


def exit_with_parent() -> None:
    os.read(0, 1)
    os._exit(1)


def start(name: str, command: list[str], user: int | None = None) -> subprocess.Popen[bytes]:
    """Starts a program from PATH, with its output in NAME.log."""
    require(command[0])
    with open(f"{name}.log", "ab") as log:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, user=user, group=user)


def output(*command: str) -> str:
    """Runs a program to its end, and exits with its error output if it fails."""
    require(command[0])
    finished = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if finished.returncode:
        sys.exit(f"{' '.join(command)} exited with status {finished.returncode}:\n{finished.stderr}")
    return finished.stdout


def require(program: str) -> None:
    if not shutil.which(program):
        sys.exit(f"cannot find {program} on PATH")
