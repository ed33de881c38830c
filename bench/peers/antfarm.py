"""Antfarm: three idle queens with default settings, under the same probe as the other systems."""

from argparse import Namespace
from pathlib import Path
from subprocess import Popen, check_output

from .failover import MEMBERS, failover
from .rest import request
from .sandbox import start
from .timing import Result

HTTP_PORT, RAFT_PORT = 7101, 7201


def measure(options: Namespace) -> Result:
    result = failover(Antfarm(), options.measurement, options.trials)
    return {"version": check_output(["antfarm", "--version"], text=True).split()[1], **result}


class Antfarm:
    retry_s = 0.005

    def __init__(self) -> None:
        self.processes = [self.start(member) for member in MEMBERS]

    def start(self, member: int) -> Popen[bytes]:
        members = ", ".join(
            f'{{ id = {other + 1}, http = "127.0.0.1:{HTTP_PORT + other}", raft = "127.0.0.1:{RAFT_PORT + other}" }}'
            for other in MEMBERS
        )
        name = f"queen{member}"
        config = Path(f"{name}.toml")
        config.write_text(f'id = {member + 1}\ncluster_id = "peers"\ndata_dir = "{name}"\ninitial_members = [{members}]')
        return start(name, ["antfarm", "queen", "run", "--config", str(config)])

    def leader(self) -> list[int]:
        leaders = {request(HTTP_PORT + member, "/v1/cluster?scope=member")["leader"] for member in MEMBERS}
        return [member for member in MEMBERS if leaders == {member + 1}]

    def write(self, member: int, key: str) -> None:
        request(HTTP_PORT + member, "/v1/graphs", {"id": key, "nodes": {"only": {"tool": "noop"}}})
