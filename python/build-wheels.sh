#!/usr/bin/env bash
# Builds the pure wheel, and the wheel that also has the `antfarm` binary for this machine.
#
#   python/build-wheels.sh [PROFILE [DIR]]   the Cargo profile (dist), and where to write (target/packages)
set -euo pipefail

repository=$(realpath "$(dirname "$0")/..")
profile=${1:-dist}
out=$(realpath -m "${2:-${CARGO_TARGET_DIR:-$repository/target}/packages}")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$repository"

tools=target/python/build/bin
[ -x $tools/pip ] || python3 -m venv --clear target/python/build
$tools/pip install --quiet --disable-pip-version-check hatchling==1.33.0 maturin==1.17.1 wheel==0.48.0

$tools/hatchling build --target wheel --directory "$out"
MATURIN_NO_MISSING_BUILD_BACKEND_WARNING=1 $tools/maturin build --locked --profile "$profile" --out "$scratch"

# Like the other packages, the wheel gets the stripped binary and the licences of the crates in it.
$tools/wheel unpack --dest "$scratch/wheel" "$scratch"/*.whl
binary=("$scratch"/wheel/*/*.data/scripts/antfarm)
tarball=$(ANTFARM_PACKAGE_FAST=1 deploy/package.sh --binary "${binary[0]}" --out "$scratch" tar)
tar --extract --file "$tarball" --directory "$scratch"
cp "$scratch/antfarm/usr/bin/antfarm" "${binary[0]}"
gunzip "$scratch/antfarm/usr/share/doc/antfarm/THIRD-PARTY-LICENSES.gz"
cp "$scratch/antfarm/usr/share/doc/antfarm/THIRD-PARTY-LICENSES" "$scratch"/wheel/*/*.dist-info/licenses/
$tools/wheel pack --dest-dir "$out" "$scratch"/wheel/*
