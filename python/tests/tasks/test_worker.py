"""The runtime over pipes, with only the standard library."""

import pytest
import steps
from scripts import python, worker, write

from antfarm import Graph


@pytest.fixture
def bundle(tmp_path):
    with Graph("g") as graph:
        steps.add(1)
    graph.save(tmp_path / "g.yaml")
    return tmp_path / "g.files"


def test_each_attempt_has_its_own_variables(bundle):
    with worker(bundle) as call:
        first = call("steps:attempt", ANTFARM_FENCE="4", ANTFARM_ARRAY_INDEX="0")["result"]
        second = call("steps:attempt", ANTFARM_FENCE="5")["result"]
    assert (first["fence"], first["item_index"], second["fence"], second["item_index"]) == (4, 0, 5, None)
    assert first["cwd"] == str(bundle.parent)


def test_failures_are_replies_and_the_worker_goes_on(bundle, capfd):
    with worker(bundle) as call:
        assert call("steps:divide", 1, 0) == {"error": "ZeroDivisionError: division by zero"}
        output, log = capfd.readouterr()
        assert output == "dividing"
        assert log.startswith('INFO:steps:by 0\nTraceback (most recent call last):\n  File "steps.py"')
        assert call("steps:throw", "TemporaryFailure")["status"] == 75
        assert call("steps:throw", "StaleFence")["status"] == 76
        assert call("steps:throw", "PermanentFailure")["retry"] is False
        assert call("steps:misbehave", "exit") == {"error": "SystemExit: 0"}
        assert "misbehave(): result['lock'][0] cannot travel" in call("steps:misbehave", "lock")["error"]
        assert "'made' is inside a pickled object" in call("steps:misbehave", "hidden path")["error"]
        assert "set returns_files=True" in call("steps:misbehave", "large pickle")["error"]
        assert "it is a file, which needs an object store" in call("steps:misbehave", "path")["error"]
        assert "Client is not available" in call("steps:misbehave", "client")["error"]
        assert "does not define steps:hidden" in call("steps:hidden")["error"]
        assert "cannot find the dataclass" in call("steps:same", {"@py": "steps:add"})["error"]
        assert "does not name a file" in call("steps:same", {"@py": "file", "id": "..", "name": "src"})["error"]
        for harmless in ("daemon", "finished process", "close"):
            assert list(call("steps:misbehave", harmless)) == ["result"]
        assert call("steps:later", 5) == {"result": 5}


def test_async_tasks_share_one_event_loop_but_leave_nothing_running_in_it(bundle):
    with worker(bundle) as call:
        assert [call("steps:uses_first_loop") for _ in range(2)] == [{"result": [True, 0]}] * 2


def test_an_unannotated_conversion_of_a_result_is_reported_once(bundle, capfd):
    with worker(bundle) as call:
        assert "result has a tuple" in call("steps:misbehave", "tuple")["warning"]
        assert call("steps:misbehave", "tuple") == {"result": [1]}
        call("steps:pair", 1)
    assert capfd.readouterr().err.count("result has a") == 1


def test_a_secret_cannot_leave_in_a_pickled_result(tmp_path):
    with Graph("g") as graph:
        steps.misbehave.options(secrets=["KEY"])("secret")
    graph.save(tmp_path / "g.yaml")
    with worker(tmp_path / "g.files", KEY="not for results") as call:
        assert "the set contains a secret" in call("steps:misbehave", "secret")["error"]
        assert "the set contains a secret" in call("steps:misbehave", "stored secret", attach=".attached-")["error"]
        assert "@file" in call("steps:misbehave", "large pickle", attach=".attached-")["result"]


@pytest.mark.parametrize("leftover", ["thread", "process"])
def test_a_task_that_leaves_work_behind_retires_its_worker(bundle, leftover):
    with worker(bundle) as call:
        reply = call("steps:misbehave", leftover)
    assert reply["retire"] and "result" in reply


def test_an_import_error_fails_only_the_tasks_of_that_module(tmp_path):
    main = """
        from antfarm import Graph
        import good, needy
        with Graph("g") as graph:
            good.f(), needy.f()
        graph.save("g.yaml")
    """
    good = "from antfarm import task\n@task\ndef f(): return 1\n"
    write(tmp_path, {"main.py": main, "good.py": good, "needy.py": f"import httpx\n{good}"})
    python("main.py", cwd=tmp_path)
    with worker(tmp_path / "g.files") as call:
        assert call("good:f") == {"result": 1}
        assert call("needy:f") == {"error": "ModuleNotFoundError: No module named 'httpx'", "retire": True}


def test_a_task_can_use_multiprocessing(tmp_path):
    main = """
        import multiprocessing
        from antfarm import Graph, dev, task
        @task
        def double(x): return 2 * x
        @task
        def pooled(method):
            with multiprocessing.get_context(method).Pool(1) as pool:
                return pool.map(double, [1, 2])
        if __name__ == "__main__":
            with Graph("g") as graph:
                pooled("fork")
            graph.save("g.yaml")
    """
    write(tmp_path, {"main.py": main})
    python("main.py", cwd=tmp_path)
    with worker(tmp_path / "g.files") as call:
        assert call("main:pooled", "fork")["result"] == call("main:pooled", "spawn")["result"] == [2, 4]


def test_a_task_that_leaves_a_process_pool_runs_its_exit_handlers_before_it_replies(tmp_path):
    main = """
        import atexit, concurrent.futures, os, pathlib
        from antfarm import Graph, task
        pools = []
        @task
        def pooled(file):
            pools.append(concurrent.futures.ProcessPoolExecutor(1))
            pathlib.Path(file).touch()
            atexit.register(os.remove, file)
            return pools[0].submit(abs, -1).result()
        if __name__ == "__main__":
            with Graph("g") as graph:
                pooled("")
            graph.save("g.yaml")
    """
    write(tmp_path, {"main.py": main})
    python("main.py", cwd=tmp_path)
    with worker(tmp_path / "g.files") as call:
        assert call("main:pooled", str(tmp_path / "shared")) == {"result": 1, "retire": True}
        assert not (tmp_path / "shared").exists()
