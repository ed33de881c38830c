"""The package's metadata."""

import tomli
from generate_views import ROOT


def test_the_version_and_the_licence_are_those_of_the_crates():
    package = tomli.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    crates = tomli.loads((ROOT / "Cargo.toml").read_text("utf-8"))["workspace"]["package"]
    assert (package["version"], package["license"]) == (crates["version"], crates["license"])
