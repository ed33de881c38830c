# Builds the packages and wheels of a tag such as v0.3.0, and attaches them to a draft release.
# A manual run only builds them. This workflow passes actionlint, but has not been run on GitHub.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    container: rust:1.100-bookworm # the packages need this image's glibc or a later one
    env:
      DEBFULLNAME: ${{ vars.DEBFULLNAME }}
      DEBEMAIL: ${{ vars.DEBEMAIL }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Check the tag and the maintainer
        if: github.ref_type == 'tag'
        run: |
          version=${GITHUB_REF_NAME#v}
          grep -qxF "version = \"$version\"" Cargo.toml || { echo "Cargo.toml does not have version $version"; exit 1; }
          grep -qxF "## $version" CHANGELOG.md || { echo "CHANGELOG.md has no finished section for $version"; exit 1; }
          : "${DEBFULLNAME:?set this repository variable}" "${DEBEMAIL:?set this repository variable}"
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install --yes --no-install-recommends dpkg-dev lintian python3-venv
      - run: deploy/package.sh
      - run: lintian --fail-on error,warning target/packages/*.deb
      - run: python/build-wheels.sh
      - name: Run the first example with the wheel's binary
        run: |
          python3 -m venv target/installed
          target/installed/bin/pip install target/packages/*linux*.whl
          target/installed/bin/antfarm dev --tools examples/tools.toml --exec examples/wordcount.yaml --kill-leader
      - name: Keep one copy of the pure wheel
        if: runner.arch != 'X64'
        run: rm target/packages/*-any.whl
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ runner.arch }}
          path: target/packages
          if-no-files-found: error

  draft:
    if: github.event_name == 'push'
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          path: packages
          merge-multiple: true
      - name: Create the draft release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          (cd packages && sha256sum -- *) > SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." packages/* SHA256SUMS
