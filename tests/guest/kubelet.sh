#!/usr/bin/env bash
# Checks the Helm chart and the Dockerfile's images under a real kubelet, in the guest of guest.sh. Run it as root.
# Needs buildah, pip, and the programs in `programs` below on the PATH.
#
#   tests/guest/kubelet.sh --binary FILE [--guest DIR] [--keep]
#
#   --binary FILE  the optimized binary for the images
#   --guest DIR    where the guest's image is, or is built (default: target/guest)
#   --keep         leave the guest running, for `guest.sh DIR run`
set -euo pipefail
shopt -s inherit_errexit

here=$(dirname "$(realpath "$0")")
repository=${here%/tests/guest}
usage() { sed -n '2,/^set /s/^# \?//p' "$here/kubelet.sh" >&2; exit 2; }

programs=(etcd kube-{apiserver,controller-manager,scheduler,proxy} kubelet kubectl coredns helm)
steps=(start_node install_chart runs_python survives_deleted_leader survives_greedy_programs upgrades_chart)

binary='' dir=$repository/target/guest keep=''
while (($#)); do
  case $1 in
    --binary) binary=$(realpath -e "${2:?--binary needs a file}"); shift ;;
    --guest) dir=$(realpath -m "${2:?--guest needs a directory}"); shift ;;
    --keep) keep=1 ;;
    *) usage ;;
  esac
  shift
done
[ -n "$binary" ] || usage
for program in "${programs[@]}" uv uvx buildah; do
  command -v "$program" > /dev/null || { echo "$program is not on the PATH" >&2; exit 1; }
done

guest() { "$here/guest.sh" "$dir" "$@"; }
scratch=$(mktemp -d)
files=$scratch/files
trap 'rm -rf "$scratch"; [ -n "$keep" ] || guest stop' EXIT

builder() { buildah --root "$scratch/storage" --runroot "$scratch/run" --storage-driver vfs "$@"; }

# stand_in IMAGE DIR [OPTION...]: makes a directory the local image with that name.
stand_in() {
  local container
  container=$(builder from scratch)
  builder add --quiet "$container" "$2" /
  builder config --env PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "${@:3}" "$container"
  builder commit --quiet --rm "$container" "$1" > /dev/null
}

# debian DIR PACKAGES: a root file system like that of Debian's slim images.
debian() {
  local suite mirror
  suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
  mirror=$(apt-get indextargets --format "\$(REPO_URI)" "Release: $suite" | sort -u | sed -n 1p)
  PATH=$PATH:$dir/tools/usr/bin mmdebstrap --quiet --mode=root --variant=essential --skip=chroot/mount --include="passwd,$2" \
    --dpkgopt=force-unsafe-io --dpkgopt=path-exclude=/usr/share/{doc,info,locale,man}/* \
    --aptopt='APT::Sandbox::User "root"' "$suite" "$1" "$mirror"
}

# Builds both targets of the Dockerfile without a registry. Local files replace the compile stage and the base images.
build_images() (
  cd "$scratch"
  debian debian mawk
  debian python python3
  mkdir -p uv pause context build/{packages,etc/ssl/certs}
  cp "$(command -v uv)" "$(command -v uvx)" uv
  strip uv/*
  ldd /bin/sleep | grep -o '/lib[^ ]*' | xargs cp --parents --dereference --target-directory pause /bin/sleep
  tar --extract --directory build/packages \
    --file "$(ANTFARM_PACKAGE_FAST=1 "$repository/deploy/package.sh" --binary "$binary" --out . tar)"
  cp /etc/ssl/certs/ca-certificates.crt build/etc/ssl/certs
  for name in debian python uv build; do stand_in "localhost/$name" $name; done
  stand_in localhost/pause:test pause --user 65535 --entrypoint '["/bin/sleep", "infinity"]'

  sed -E '/ AS build$/,/^$/cFROM localhost/build AS build' "$repository/deploy/Dockerfile" |
    sed -E 's,^FROM ([^ ]*/)?(debian|python|uv):[^ ]*,FROM localhost/\2,' > context/Dockerfile
  local build=(build --quiet --pull-never --isolation chroot --format docker)
  builder "${build[@]}" --tag localhost/antfarm:test context > /dev/null
  builder "${build[@]}" --tag localhost/antfarm-python:test --target python context > /dev/null
  for name in pause antfarm antfarm-python; do
    builder push --quiet "localhost/$name:test" "docker-archive:$files/images/$name.tar:localhost/$name:test"
  done
  cp build/packages/antfarm/usr/bin/antfarm "$files/bin"
)

# The Python client, and a wheel for a task's dependency.
collect_python() {
  local pip=(python3 -m pip --quiet --disable-pip-version-check)
  "${pip[@]}" install --root-user-action ignore --target "$files/client" "$repository"
  "${pip[@]}" download --only-binary :all: --dest "$files/wheels" six==1.16.0
}

echo "-- prepare"
mkdir -p "$files"/{bin,images,deploy}
guest stop
guest build
build_images
collect_python
for program in "${programs[@]}"; do cp "$(command -v "$program")" "$files/bin"; done
cp -R --dereference "$repository/deploy/helm" "$files/deploy"
cp -R "$here"/{common.sh,kubelet} "$files"
guest boot 4G
guest put "$files"
echo "-- prepared in $SECONDS s"

for step in "${steps[@]}"; do
  echo "-- $step"
  SECONDS=0
  if ! guest run <<< "source common.sh; source kubelet/node.sh; source kubelet/chart.sh; $step"; then
    echo "-- $step FAILED in $SECONDS s" >&2 && exit 1
  fi
  echo "-- $step passed in $SECONDS s"
done
