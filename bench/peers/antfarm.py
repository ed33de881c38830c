"""Antfarm: three queens with default timeouts, under the same clients as the other systems."""

import os
import re
import ssl
from argparse import Namespace
from pathlib import Path
from subprocess import Popen

from .failover import MEMBERS, failover
from .rest import Server
from .sandbox import output, start
from .stability import stability
from .timing import Result, until

BINARY = os.environ.get("ANTFARM_BIN", "antfarm")
HOSTS = [f"127.0.0.{member + 1}" for member in MEMBERS]
HTTP_PORT = 7101
SLOTS = 256
# Minutes of full load would otherwise fill the queens' memory with finished graphs.
RETENTION = '[retention]\nfinished = "5s"\ndedupe_window = "5s"\n'


def measure(options: Namespace) -> Result:
    if options.measurement == "stability":
        cluster = Antfarm(options.secure, RETENTION)
        cluster.start_forager()
        result = stability(cluster, cluster.term, options)
    else:
        result = failover(Antfarm(options.secure), options)
    return {"version": output(BINARY, "--version").split()[1], "secure": options.secure, **result}


class Antfarm:
    retry_s = 0.005

    def __init__(self, secure: bool, queen_settings: str = "") -> None:
        output(BINARY, "cluster", "init", "--queen", *HOSTS, "--forager", "forager", "--out", "cluster")
        for config in Path("cluster").glob("*/*.toml"):
            text = config.read_text().replace("/var/lib/antfarm", str(config.parent.absolute() / "data"))
            if not secure:
                text = re.sub(r"\[(tls|auth|repair)\]\n(.+\n)+", "", text).replace("https:", "http:")
            text = re.sub(r"\nslots = \d+", f"\nslots = {SLOTS}", text)
            config.write_text(text + queen_settings if config.stem == "queen" else text)
        [token] = re.findall(r"ANTFARM_TOKEN=(\S+)", Path("cluster/client.env").read_text())
        tls = ssl.create_default_context(cafile="cluster/ca.pem") if secure else None
        self.servers = [Server(HTTP_PORT, host, tls, token if secure else None) for host in HOSTS]
        self.processes = [self.start(member) for member in MEMBERS]

    def start(self, member: int) -> Popen[bytes]:
        return start(f"queen{member}", [BINARY, "queen", "run", "--config", f"cluster/{HOSTS[member]}/queen.toml"])

    def start_forager(self) -> None:
        start("forager", [BINARY, "forager", "run", "--config", "cluster/forager/forager.toml"])
        until("a write", lambda: self.servers[0].request(*self.write_request("first")))
        until("the forager", lambda: self.servers[0].request("/v1/graphs/first")["state"] == "succeeded")

    def leader(self) -> list[int]:
        leaders = {server.request("/v1/cluster?scope=member")["leader"] for server in self.servers}
        return [member for member in MEMBERS if leaders == {member + 1}]

    def term(self) -> int:
        return max(int(server.request("/v1/cluster?scope=member")["term"]) for server in self.servers)

    def write_request(self, key: str) -> tuple[str, object]:
        return "/v1/graphs", {"id": key, "nodes": {"only": {"tool": "noop"}}}
