"""`antfarm.chaos`."""

import pytest
from chaos_tasks import announce, bill, pages

import antfarm
from antfarm.errors import ChaosFailure, DevClusterError


def run_chaos(ledger, has_key, **options):
    def reset():
        for entry in ledger.iterdir():
            entry.unlink()

    def check():
        assert len(list(ledger.iterdir())) == 2

    with antfarm.Graph("bills") as graph:
        announce(bill.map(pages(), str(ledger), has_key))
    options = {"reset": reset, "check": check, "stubs": {"announce": None}} | options
    return antfarm.chaos(graph, args=["--queens=1", "--foragers=2"], **options)


def test_a_finding_is_an_assertion_that_names_the_node_and_quotes_the_check(tmp_path):
    with pytest.raises(AssertionError, match=r"(?s)bill does not survive.*assert 3 == 2.*faults=") as caught:
        run_chaos(tmp_path, has_key=False, faults=["lose:bill[1]"])
    assert isinstance(caught.value, ChaosFailure)
    assert caught.value.report["findings"][0]["node"] == "bill"


def test_workers_and_their_stored_values_pass_confirmed_faults(tmp_path):
    report = run_chaos(tmp_path, has_key=True, faults=["move:pages", "overlap:bill[0]", "pause:bill[1]"])
    assert [fault["confirmed"] for fault in report["trials"][0]["faults"]] == [True] * 3
    assert report["varying"] == []


def test_a_check_that_returns_false_without_faults_is_no_finding(tmp_path):
    with pytest.raises(DevClusterError, match=r"(?s)had no faults.*it returned False"):
        run_chaos(tmp_path, has_key=True, check=lambda: False)
