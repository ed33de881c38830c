#!/usr/bin/env bash
# Builds both wheels, installs each and the git URL of HEAD into a new virtual environment outside the checkout, and
# runs examples/python/squares.py in each: on a plain cluster, and on a secure one whose leader is killed.
#
#   python/check-wheels.sh [PROFILE]   the Cargo profile (dist); PYTHON selects the interpreter
set -euo pipefail

repository=$(realpath "$(dirname "$0")/..")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
unset PYTHONPATH ANTFARM_BIN ANTFARM_SERVER ANTFARM_TOKEN ANTFARM_CA

"$repository/python/build-wheels.sh" "${1:-dist}" "$scratch/wheels"
cd "$scratch"

create() { # the environment's name, and what to install
  "${PYTHON:-python3}" -m venv "$1"
  "$1/bin/pip" install --quiet --disable-pip-version-check --no-compile "$2"
}
create binary wheels/*linux*.whl
create pure wheels/*-any.whl
create git "git+file://$repository"
diff --recursive {binary,pure}/lib/python*/site-packages/antfarm

mkdir script
cp "$repository/examples/python/squares.py" script
binary/bin/python -B "$repository/python/tests/installed.py" script/squares.py {binary,pure,git}/bin/python
