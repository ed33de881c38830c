#!/usr/bin/env bash
# Builds a .deb and a tarball for this machine's architecture, and prints their paths.
#
#   deploy/package.sh [--binary FILE] [--out DIR] [deb] [tar]
#
#   --binary FILE  package this binary instead of building the `dist` profile
#   --out DIR      where to write (default: target/packages)
#   deb, tar       the formats (default: both); deb needs dpkg-dev
#
# DEBFULLNAME and DEBEMAIL name the maintainer. ANTFARM_PACKAGE_FAST=1 compresses less.
set -euo pipefail
shopt -s inherit_errexit
umask 022

script=$(realpath "$0")
repository=${script%/deploy/*}
binary='' out=${CARGO_TARGET_DIR:-$repository/target}/packages formats=()
while (($#)); do
  case $1 in
    --binary) binary=$(realpath -e "${2:?--binary needs a file}"); shift ;;
    --out) out=${2:?--out needs a directory}; shift ;;
    deb | tar) formats+=("$1") ;;
    *) sed -n '2,/^set /s/^# \?//p' "$script" >&2; [ "$1" = --help ] && exit; exit 2 ;;
  esac
  shift
done
((${#formats[@]})) || formats=(deb tar)
mkdir -p "$out"
out=$(realpath "$out")
cd "$repository"

if [ -z "$binary" ]; then
  cargo build --locked --profile dist --package antfarm-cli
  binary=$(realpath "${CARGO_TARGET_DIR:-target}/dist/antfarm")
fi
version=$("$binary" --version | cut -d ' ' -f 2)
maintainer="${DEBFULLNAME:-The Antfarm contributors} <${DEBEMAIL:-antfarm@example.org}>"
level=9
[ -z "${ANTFARM_PACKAGE_FAST:-}" ] || level=1
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2> /dev/null || date +%s)}

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
tree=$scratch/antfarm
doc=$tree/usr/share/doc/antfarm

# Prints the licence of each crate in the binary, then each distinct licence text once.
third_party_licences() {
  local name number licence sum file sources=("${CARGO_HOME:-$HOME/.cargo}"/registry/src/*) directories=()
  local -A seen
  cargo tree --locked --package antfarm-cli --edges normal,no-proc-macro --prefix none --no-dedupe --format '{p} {l}' |
    grep -v '^antfarm-' | sort -u > "$scratch/crates"
  cat "$scratch/crates"
  while read -r name number licence; do
    directories+=("${sources[@]/%//$name-${number#v}}")
  done < "$scratch/crates"
  # A crate is in only one of the registries.
  { find "${directories[@]}" -maxdepth 2 -type f \( -iname 'licen[cs]e*' -o -iname 'copying*' -o -iname 'notice*' \) \
    -exec sha256sum {} + 2> /dev/null || true; } | sort -k 2 > "$scratch/texts"
  [ -s "$scratch/texts" ] || { echo "found no licence files in ${sources[*]}" >&2; return 1; }
  while read -r sum file; do
    licence=${file#*/registry/src/*/}
    if [ -n "${seen[$sum]:-}" ]; then
      printf '\n==== %s: same as %s\n' "$licence" "${seen[$sum]}"
    else
      seen[$sum]=$licence
      printf '\n==== %s\n\n%s\n' "$licence" "$(< "$file")"
    fi
  done < "$scratch/texts"
  printf '\n==== The dashboard\n'
  sed -n '/^<!-- This page contains/,/^-->/{//!p}' crates/queen/assets/dashboard.html
}

lay_out() {
  local share=$tree/usr/share
  mkdir -p "$tree/usr/bin" "$share"/{bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
  strip --remove-section=.comment -o "$tree/usr/bin/antfarm" "$binary"
  chmod 0755 "$tree/usr/bin/antfarm"
  install -D -m 0755 -t "$tree/usr/lib/antfarm" deploy/package/{grant-files,release-cgroup,setup}
  install -D -m 0644 -t "$tree/usr/lib/systemd/system" deploy/*.{service,timer}
  "$binary" completions bash > "$share/bash-completion/completions/antfarm"
  "$binary" completions zsh > "$share/zsh/vendor-completions/_antfarm"
  "$binary" completions fish > "$share/fish/vendor_completions.d/antfarm.fish"
  "$binary" man --quiet "$share/man/man1"
  gzip -9 --no-name "$share"/man/man1/*
  install -D -m 0644 -t "$share/antfarm" deploy/nginx.conf
  install -D -m 0644 -t "$share/antfarm/monitoring" deploy/monitoring/{alerts.yml,dashboard.json,prometheus.yml}
  install -D -m 0644 -t "$doc" README.md CHANGELOG.md LICENSE-APACHE LICENSE-MIT
  install -D -m 0644 -t "$doc/docs" docs/*.md
  install -D -m 0644 -t "$doc/docs/decisions" docs/decisions/*.md
  install -D -m 0644 -t "$doc/docs/images" docs/images/*
  install -m 0644 deploy/package/copyright "$doc"
  printf 'antfarm (%s) stable; urgency=medium\n\n  * See CHANGELOG.md.\n\n -- %s  %s\n' \
    "$version" "$maintainer" "$(date --utc --rfc-email --date "@$SOURCE_DATE_EPOCH")" | gzip -9 --no-name > "$doc/changelog.gz"
  third_party_licences | gzip -9 --no-name > "$doc/THIRD-PARTY-LICENSES.gz"
}

build_tar() {
  local file
  file=$out/antfarm-$version-linux-$(uname -m).tar.gz
  install -m 0755 deploy/package/install.sh "$tree"
  tar --create --directory "$scratch" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" antfarm |
    gzip "-$level" --no-name > "$file"
  rm "$tree/install.sh"
  echo "$file"
}

build_deb() {
  local architecture libraries file
  architecture=$(dpkg --print-architecture)
  file=$out/antfarm_${version}_$architecture.deb
  mkdir -p "$scratch/debian" "$tree/DEBIAN"
  echo 'Source: antfarm' > "$scratch/debian/control" # dpkg-shlibdeps requires one
  libraries=$(cd "$scratch" && dpkg-shlibdeps -O antfarm/usr/bin/antfarm)
  cat > "$tree/DEBIAN/control" << END
Package: antfarm
Version: $version
Architecture: $architecture
Maintainer: $maintainer
Installed-Size: $(du --summarize --apparent-size --block-size=1K "$tree/usr" | cut -f 1)
Depends: ${libraries#shlibs:Depends=}, passwd
Recommends: ca-certificates
Section: admin
Priority: optional
Description: highly available scheduler for task graphs
 Queens replicate the scheduler with Raft, and foragers run the tasks.
 This package contains both daemons, their systemd units and the client.
END
  install -m 0755 -t "$tree/DEBIAN" deploy/package/{postinst,prerm,postrm}
  (cd "$tree" && find usr -type f -exec md5sum {} + | sort -k 2 > DEBIAN/md5sums)
  dpkg-deb --root-owner-group -Zxz "-z$((level > 1 ? 6 : 0))" --build "$tree" "$file" > /dev/null
  rm -r "$tree/DEBIAN"
  echo "$file"
}

lay_out
for format in "${formats[@]}"; do "build_$format"; done
