"""Events, logs and downloads from queens that fail in the middle, or send what they should not."""

import base64
import io
import itertools
import json
import tarfile

import pytest
from scripted import ok, problem, queens

from antfarm import errors
from antfarm.client import _events, _search


@pytest.fixture(autouse=True)
def without_short_timers(monkeypatch):
    """On a loaded machine, they would change which queen gets a request."""
    monkeypatch.setattr(_search, "HEDGE_SECONDS", 60)
    monkeypatch.setattr(_events, "SILENCE_SECONDS", 60)


def message(index, is_last=True, **event):
    return (f"id: {index}\n" * is_last + f"data: {json.dumps({'index': index, **event})}\n\n").encode()


def listing(*entries):
    return ok({"files": [{"kind": "file", "mode": 0o644, "bytes": 3} | entry for entry in entries]})


def test_an_interrupted_log_entry_is_delivered_once():
    start = message(2, n=1) + message(3, False, n=2)
    with queens([ok(start)], [problem(410, "gone")], [ok(start + message(3, n=3))]) as (client, *_, last):
        assert [event["n"] for event in itertools.islice(client.events(since=1), 3)] == [1, 2, 3]
        assert last.requests[0].path == "/v1/events?since=2"


def test_a_silent_stream_is_replaced(monkeypatch):
    monkeypatch.setattr(_events, "SILENCE_SECONDS", 0.3)
    with queens([ok(b"", content_length=1)], [ok(message(2))]) as (client, *_):
        assert next(client.events(since=1)) == {"index": 2}


def test_a_stream_may_be_split_anywhere():
    stream = (message(2, False) + b": comment\n\n" + message(2) + b"id: 5\n\n").replace(b"\n", b"\r\n")
    assert list(_events._parse("", (bytes([byte]) for byte in stream))) == [(2, [{"index": 2}] * 2), (5, [])]


def test_a_wait_counts_events_and_reads_the_graph_again_after_a_gap():
    def graph(index, succeeded, **fields):
        counts = {"running": 9 - succeeded, "succeeded": succeeded}
        return ok({"state": "running", "nodes": counts, **fields}, antfarm_index=index)

    two = {"type": "node", "from": "running", "state": "succeeded", "count": 2}
    script = [graph(1, 0), ok(message(2, **two)), problem(410, "gone"), problem(429, "overloaded"), graph(5, 4)]
    script += [ok(message(6, type="new") + message(7, **two)), graph(7, 6)]
    script += [ok(message(8, type="graph")), graph(8, 9, finished_at="now")]
    reports = []
    with queens(script) as (client, _):
        client.wait("g", progress=reports.append)
    assert [report["nodes"]["succeeded"] for report in reports] == [0, 2, 4, 6, 9]


def test_a_followed_log_joins_split_characters_and_marks_gaps():
    def chunk(data, **fields):
        usual = {"state": "ended", "omitted_bytes": 0, "next_offset": 1, "more": True}
        return ok(usual | {"base64": base64.b64encode(data).decode()} | fields)

    ended = [ok({"state": "failed"}), ok({"attempts": [{"fence": 4}]})]
    chunks = [chunk(b"\xc3"), chunk(b"\xa9"), chunk(b"z", omitted_bytes=5, more=False, incomplete=True)]
    with queens(ended + chunks + ended) as (client, _):
        text = "".join(client.follow_log("g", "a"))
    assert text == "é\n[antfarm: 5 bytes omitted]\nz\n[antfarm: the end of the log is missing]\n"


@pytest.mark.parametrize(
    "failure", [ok(b"n", content_length=3, connection="close"), ok(b"long"), problem(503, "store-unavailable")]
)
def test_a_failed_download_starts_again_on_the_next_queen(tmp_path, failure):
    files = listing({"path": "a", "mode": 0o4777})
    with queens([files, failure], [ok(b"new"), files]) as (client, *_):
        [file] = client.download("g", "n", tmp_path)
    assert list(tmp_path.iterdir()) == [file] and file.read_bytes() == b"new" and not file.stat().st_mode & 0o4022


@pytest.mark.parametrize("length", [2048, 2561], ids=["between files", "inside a file"])
def test_a_short_archive_leaves_each_file_complete_or_unchanged(tmp_path, length):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for entry in map(tarfile.TarInfo, ["unlisted", "a", "b"]):
            entry.size = 3
            archive.addfile(entry, io.BytesIO(b"new"))
    (tmp_path / "b").write_text("old")
    script = [listing({"path": "a"}, {"path": "b"}), ok(buffer.getvalue()[:length])]
    with queens(script) as (client, _), pytest.raises(errors.DownloadError, match="broke off 3 times"):
        client.download("g", "n", tmp_path)
    assert {file.name: file.read_text() for file in tmp_path.iterdir()} == {"a": "new", "b": "old"}


def test_a_rerun_during_a_download_is_reported(tmp_path):
    script = [listing({"path": "a", "digest": "1"}), ok(b"new"), listing({"path": "a", "digest": "2"})]
    with queens(script) as (client, _), pytest.raises(errors.DownloadError, match="ran again"):
        client.download("g", "n", tmp_path)


def test_a_download_writes_nothing_outside_its_directory(tmp_path):
    root = tmp_path / "root"
    root.mkdir()
    (root / "up").symlink_to(tmp_path)
    files = [{"path": path} for path in ("../a", str(tmp_path / "a"), "up/a")]
    links = [{"path": "a", "kind": "link", "target": target} for target in ("..", "b/..", str(tmp_path))]
    for entry in [*files, *links, {"path": "up/a", "kind": "directory"}, {"path": "a", "kind": "device"}]:
        with queens([listing(entry), ok(b"new")]) as (client, _), pytest.raises(errors.DownloadError, match="refused"):
            client.download("g", "n", root)
    assert [*tmp_path.iterdir(), *root.iterdir()] == [root, root / "up"]
