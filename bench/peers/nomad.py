"""Nomad: three servers and one client that runs batch jobs with raw_exec."""

from argparse import Namespace
from subprocess import Popen
from uuid import uuid4

from .failover import MEMBERS, failover
from .nomad_agents import HTTP_PORT, RPC_PORT, TASK_MB, TASK_MHZ, start_client, start_server
from .rest import Server, request
from .timing import Result, throughput, until

WRITE_TIMEOUT_S = 30


def measure(options: Namespace) -> Result:
    cluster = Nomad()
    [leader] = until("a leader", cluster.leader)
    start_client(options.slots)
    until("the client", lambda: any(node["Status"] == "ready" for node in request(HTTP_PORT, "/v1/nodes")))
    if options.measurement in ("kill", "pause"):
        result = failover(cluster, options, placed)
    else:
        as_one_job = options.measurement == "program"
        result = throughput(lambda tasks: run(leader, tasks, as_one_job), options.tasks, options.runs, warm_up=4)
    version = request(HTTP_PORT + 3, "/v1/agent/self")["config"]["Version"]["Version"]
    return {"version": version, "slots": options.slots, **result}


class Nomad:
    retry_s = 0.025

    def __init__(self) -> None:
        self.servers = [Server(HTTP_PORT + member, timeout_s=WRITE_TIMEOUT_S) for member in MEMBERS]
        self.processes = [self.start(member) for member in MEMBERS]

    def start(self, member: int) -> Popen[bytes]:
        return start_server(member)

    def leader(self) -> list[int]:
        leaders = {request(HTTP_PORT + member, "/v1/status/leader?stale") for member in MEMBERS}
        voters = sum(server["Voter"] for server in request(HTTP_PORT, "/v1/operator/raft/configuration")["Servers"])
        return [member for member in MEMBERS if voters == len(MEMBERS) and leaders == {f"127.0.0.1:{RPC_PORT + member}"}]

    def write_request(self, key: str) -> tuple[str, object]:
        return submission(key, 1)


def run(member: int, tasks: int, as_one_job: bool) -> None:
    prefix = uuid4().hex
    for job, count in enumerate([tasks] if as_one_job else [1] * tasks):
        request(HTTP_PORT + member, *submission(f"{prefix}-{job}", count), WRITE_TIMEOUT_S)

    def complete() -> bool:
        jobs = request(HTTP_PORT + member, f"/v1/jobs?prefix={prefix}")
        groups = [job["JobSummary"]["Summary"]["true"] for job in jobs]
        if any(group["Failed"] or group["Lost"] for group in groups):
            raise RuntimeError("an allocation failed")
        return bool(sum(group["Complete"] for group in groups) == tasks)

    until("the jobs", complete, 0.1, 3600)


def submission(name: str, count: int) -> tuple[str, object]:
    task = {
        "Name": "true",
        "Driver": "raw_exec",
        "Config": {"command": "/bin/true"},
        "Resources": {"CPU": TASK_MHZ, "MemoryMB": TASK_MB},
        "LogConfig": {"Disabled": True, "MaxFiles": 1, "MaxFileSizeMB": 1},
    }
    group = {"Name": "true", "Count": count, "Tasks": [task], "EphemeralDisk": {"SizeMB": 10}}
    job = {"ID": name, "Type": "batch", "TaskGroups": [group]}
    # EnforceIndex rejects a job that exists, so late retries add no evaluations.
    return "/v1/jobs", {"Job": job, "EnforceIndex": True, "JobModifyIndex": 0}


def placed(member: int, name: str) -> object:
    return request(HTTP_PORT + member, f"/v1/job/{name}/allocations?stale")
