#!/usr/bin/env bash
# Checks the package under systemd, and the image's last stage under Docker, in the guest of guest.sh. Run it as root.
#
#   tests/guest/run.sh --binary FILE --previous FILE [--guest DIR] [--keep] [CHECK...]
#
#   --binary FILE    the binary to package
#   --previous FILE  the binary of a release since 0.1.1, which only the check `upgrade` needs
#   --guest DIR      where the image is, or is built (default: target/guest)
#   --keep           leave the guest running, for `guest.sh DIR run` and for the next call
#   CHECK            names of files in checks/, without .sh (default: all)
#
# A check defines the function `check`, which runs in the guest after common.sh has removed Antfarm and its data.
# If it also defines `after_reboot`, the guest reboots and then runs that.
set -euo pipefail
shopt -s inherit_errexit

here=$(dirname "$(realpath "$0")")
repository=${here%/tests/guest}
usage() { sed -n '2,/^set /s/^# \?//p' "$here/run.sh" >&2; exit 2; }

binary='' previous='' dir=$repository/target/guest keep='' checks=()
while (($#)); do
  case $1 in
    --binary) binary=$(realpath -e "${2:?--binary needs a file}"); shift ;;
    --previous) previous=$(realpath -e "${2:?--previous needs a file}"); shift ;;
    --guest) dir=${2:?--guest needs a directory}; shift ;;
    --keep) keep=1 ;;
    *) [ -f "$here/checks/$1.sh" ] || usage; checks+=("$1") ;;
  esac
  shift
done
((${#checks[@]})) || mapfile -t checks < <(basename --suffix .sh "$here"/checks/*.sh)
[[ -n $binary && (-n $previous || " ${checks[*]} " != *" upgrade "*) ]] || usage

guest() { "$here/guest.sh" "$dir" "$@"; }
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"; [ -n "$keep" ] || guest stop' EXIT

# package SOURCE BINARY NAME. The result is not compressed, because the emulated CPU would take long to unpack it.
package() {
  local deb
  deb=$(ANTFARM_PACKAGE_FAST=1 "$1/deploy/package.sh" --binary "$2" --out "$scratch" deb)
  dpkg-deb --raw-extract "$deb" "$scratch/$3"
  dpkg-deb -Znone --build "$scratch/$3" "$scratch/files/$3.deb" > /dev/null
}

mkdir "$scratch"/{files,source}
cp -R "$here"/{common.sh,checks} "$repository/deploy/Dockerfile" "$scratch/files"
package "$repository" "$binary" current
if [ -n "$previous" ]; then
  version=$("$previous" --version | cut -d ' ' -f 2)
  commit=$(sed -n "/^## $version\$/,/^Commit /s/^Commit \(.*\)\.\$/\1/p" "$repository/CHANGELOG.md")
  git -C "$repository" archive "${commit:?the changelog has no commit for $version}" | tar --extract --directory "$scratch/source"
  package "$scratch/source" "$previous" previous
fi
guest build
guest running || guest boot
guest put "$scratch/files"

run_check() {
  local load="source common.sh; source checks/$1.sh"
  guest run <<< "$load; reset; check" || return
  if grep -q '^after_reboot()' "$here/checks/$1.sh"; then
    guest reboot && guest run <<< "$load; after_reboot"
  fi
}

failed=()
for name in "${checks[@]}"; do
  echo "-- $name"
  SECONDS=0
  if run_check "$name"; then result=passed; else result=FAILED failed+=("$name"); fi
  echo "-- $name $result in $SECONDS s"
done
((${#failed[@]} == 0)) || { echo "failed: ${failed[*]}" >&2; exit 1; }
