"""Installations with the real uv, from a wheel that the test writes."""

import os
import shutil
import sys
import sysconfig
import zipfile

import pytest
from clusters import wait_until
from scripts import command, python, worker, write

from antfarm import GraphError
from antfarm.tasks.submit.dependencies import resolve

SCRIPT = """
import sys
from antfarm import Graph, task

@task
def version():
    import leaf
    return leaf.VERSION

if __name__ == "__main__":
    with Graph("g", dependencies=sys.argv[2] if sys.argv[2:] else None) as graph:
        found = version()
    graph.save("g.yaml") if sys.argv[1] == "save" else print(graph.run().result(found))
"""


def wheel(directory, version):
    with zipfile.ZipFile(directory / f"leaf-{version}-py3-none-any.whl", "w") as archive:
        info = f"leaf-{version}.dist-info"
        archive.writestr("leaf.py", f"VERSION = {version}")
        archive.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: leaf\nVersion: {version}\n")
        archive.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        archive.writestr(f"{info}/RECORD", "")


@pytest.fixture
def project(tmp_path, tmp_path_factory, monkeypatch):
    """Returns a function that writes a script and a project with these dependencies."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", sysconfig.get_path("scripts"), prepend=os.pathsep)
    monkeypatch.setenv("ANTFARM_INSTALL_DIR", str(tmp_path_factory.mktemp("installed")))
    monkeypatch.setenv("UV_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("UV_OFFLINE", "1")
    wheel(tmp_path, 1)

    def declare(*names):
        lines = [
            f"dependencies = {list(names)}",
            "[tool.uv]",
            "no-index = true",
            f"find-links = ['{tmp_path.as_uri()}']",
        ]
        block = "".join(f"# {line}\n" for line in ["/// script", *lines, "///"])
        project = "\n".join(["[project]", "name = 'p'", "version = '1'", *lines])
        write(tmp_path, {"main.py": block + SCRIPT, "pyproject.toml": project})

    return declare


def test_a_forager_installs_the_dependencies_of_a_script(project, cluster):
    project("leaf", "antfarm-scheduler>=0.2")
    assert python("main.py", "run").stdout == "1\n"
    graph = next(cluster.client.graphs(order="newest"))["id"]
    assert cluster.client.node(graph, "version")["requires"] == {"antfarm.install": "true"}


def test_a_failed_installation_shows_its_cause_to_the_caller(project, cluster):
    project("leaf>5")
    error = python("main.py", "run", status=1).stderr
    assert "cannot install the dependencies" in error and "leaf>5" in error


def test_this_package_alone_needs_no_installation(project, tmp_path):
    project("Antfarm_Scheduler")
    python("main.py", "save")
    assert "antfarm.install" not in (tmp_path / "g.yaml").read_text()


def test_after_a_killed_installation_concurrent_workers_install_once(project, tmp_path, capfd):
    project("leaf")
    python("main.py", "save")
    bundle = tmp_path / "g.files"
    stuck = f'#!/bin/sh\n[ "$1" != venv ] || PATH=${{PATH#*:}} exec uv "$@"\ntouch {tmp_path}/began; exec sleep 600'
    write(tmp_path, {"stuck/uv": stuck})
    (tmp_path / "stuck/uv").chmod(0o755)
    with worker(bundle, PATH=f"{tmp_path}/stuck:{os.environ['PATH']}"):
        wait_until((tmp_path / "began").exists)
    capfd.readouterr()
    with worker(bundle) as one, worker(bundle) as two, worker(bundle) as three:
        assert [call("main:version") for call in (one, two, three)] == [{"result": 1}] * 3
    assert capfd.readouterr().err.count("installing dependencies") == 1


def test_an_environment_outlives_the_downloads_even_if_uv_is_told_to_use_symbolic_links(project, tmp_path):
    project("leaf")
    python("main.py", "save")
    for _ in range(2):
        with worker(tmp_path / "g.files", UV_LINK_MODE="symlink") as call:
            assert call("main:version") == {"result": 1}
        shutil.rmtree(tmp_path / "cache", ignore_errors=True)


def test_a_forager_without_uv_or_permission_names_what_it_lacks(project, tmp_path):
    project("leaf")
    python("main.py", "save")
    with worker(tmp_path / "g.files", PATH=str(tmp_path)) as call:
        assert "uv is not on the forager's PATH" in call("main:version")["error"]
    with worker(tmp_path / "g.files", ANTFARM_INSTALL_DIR="") as call:
        assert "allow_install" in call("main:version")["error"]


@pytest.mark.parametrize(
    ("locking", "named"),
    [
        ("lock --script main.py", []),
        ("lock", ["uv.lock"]),
        ("export -o pylock.toml", ["pylock.toml"]),
        ("pip compile pyproject.toml --emit-find-links -o requirements.txt", ["requirements.txt"]),
    ],
)
def test_a_lock_file_fixes_the_versions(project, tmp_path, locking, named):
    project("leaf")
    command("uv", *locking.split(), "--python", sys.executable)
    wheel(tmp_path, 2)
    python("main.py", "save", *named)
    with worker(tmp_path / "g.files") as call:
        assert call("main:version") == {"result": 1}


@pytest.mark.parametrize(
    ("file", "content", "message"),
    [
        ("a.py", b"# /// script \n# dependencies = []\n# ///\n", "malformed"),
        ("a.py", b"# /// script\n\n# dependencies = []\n# ///\n", "malformed"),
        ("a.py", b"#/// script\n# dependencies = []\n", "malformed"),
        ("a.py", b"# /// script\n# dependecies = []\n# ///\n", "the key 'dependecies'"),
        ("r.txt", b"leaf # caf\xe9\n", "r.txt: invalid text at byte 10"),
        ("r.txt", b"leaf\n-r base.txt\n", "'-r base.txt' names a file"),
        ("r.txt", b"./leaf.whl\n", "names a file"),
    ],
)
def test_dependencies_that_would_be_lost_are_refused(tmp_path, file, content, message):
    path = tmp_path / file
    path.write_bytes(content)
    with pytest.raises(GraphError, match=message):
        resolve(None if path.suffix == ".py" else path, [path])


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_requirements_from_windows_are_read(tmp_path, encoding):
    (tmp_path / "r.txt").write_bytes("leaf==1\r\ntwig\r\n".encode(encoding))
    assert resolve(tmp_path / "r.txt", []).text == "leaf==1\ntwig"
