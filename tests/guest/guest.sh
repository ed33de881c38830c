#!/usr/bin/env bash
# A Debian guest with systemd, cgroup v2, Docker, Podman and containerd. It is emulated, with one CPU and no network device.
# Needs root on x86-64 Debian, mkfs.ext4 and current apt lists. It installs and mounts nothing on the host.
#
#   guest.sh DIR build         make the image in DIR, unless this version of the script has made it
#   guest.sh DIR boot [MEMORY] start the guest, by default with 2G; its console is DIR/console.log, and its writes are discarded
#   guest.sh DIR running       succeed if the guest runs
#   guest.sh DIR put SOURCE    copy the contents of a directory to /root
#   guest.sh DIR run < SCRIPT  run a bash script as root, and exit with its status; one at a time
#   guest.sh DIR reboot        shut down in order, and wait for the next boot
#   guest.sh DIR stop          power off
set -euo pipefail

usage() { sed -n '2,/^set /s/^# \?//p' "$0" >&2; exit 2; }
(($# >= 2)) || usage
mkdir -p "$1"
dir=$(realpath "$1")
tools=$dir/tools

# Unpacked instead of installed, because installing QEMU can remove another version of qemu-utils.
unpack_tools() (
  mkdir "$tools" && cd "$tools"
  apt-get --simulate install --reinstall --no-install-recommends qemu-system-x86 qemu-system-data seabios mmdebstrap |
    awk '/^Inst/ {print $2}' | xargs apt-get -qq -o APT::Sandbox::User=root download
  for deb in *.deb; do dpkg --extract "$deb" . && rm "$deb"; done
)

make_root() {
  local suite mirror units=root/etc/systemd/system
  suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
  mirror=$(apt-get indextargets --format "\$(REPO_URI)" "Release: $suite" | sort -u | sed -n 1p)
  "$tools/usr/bin/mmdebstrap" --quiet --mode=root --variant=apt --skip=chroot/mount \
    --dpkgopt=force-unsafe-io --aptopt='APT::Sandbox::User "root"' \
    --include=systemd-sysv,udev,dbus,linux-image-cloud-amd64,zstd,procps,iproute2,curl,jq,docker.io,apparmor \
    --include=podman,crun,uidmap,catatonit,containerd,containernetworking-plugins,iptables,python3 \
    "$suite" root "$mirror"
  echo guest > root/etc/hostname
  echo '127.0.0.1 localhost guest' > root/etc/hosts
  : > root/etc/resolv.conf
  rm -f $units/{*.wants/{docker,containerd,podman*}.service,timers.target.wants/*} # docker.socket starts Docker on demand
  install /dev/stdin root/usr/local/sbin/serial-shell << 'END'
#!/bin/bash
stty raw -echo
export TERM=dumb SYSTEMD_COLORS=0 SYSTEMD_PAGER=cat NO_COLOR=1
while read -r id script; do
  base64 --decode <<< "$script" > /run/script 2> /dev/null && [ -n "$script" ] || continue
  bash /run/script < /dev/null 2>&1
  printf '\n=end %s %s\n' "$id" $?
done
END
  printf '%s\n' '[Service]' ExecStart=/usr/local/sbin/serial-shell User=root WorkingDirectory=/root \
    StandardInput=tty TTYPath=/dev/ttyS1 OOMScoreAdjust=-900 Restart=always > $units/serial-shell.service
  ln -s ../serial-shell.service $units/multi-user.target.wants/
}

guest_build() {
  local recipe
  recipe=$(declare -f unpack_tools make_root | sha256sum)
  cd "$dir"
  [ "$(cat recipe 2> /dev/null)" != "$recipe" ] || return 0
  if [ ! -e recipe ] && [ -n "$(ls -A)" ]; then
    echo "$dir is not empty and holds no guest image" >&2 && exit 1
  fi
  guest_stop
  : > recipe
  rm -rf tools root disk
  unpack_tools
  make_root
  cp root/boot/vmlinuz-* kernel
  cp root/boot/initrd.img-* initrd
  mkfs.ext4 -q -d root disk 6G
  rm -rf root
  echo "$recipe" > recipe
}

guest_running() { [ -s "$dir/pid" ] && grep -qsF "$tools/" "/proc/$(< "$dir/pid")/cmdline"; }

guest_boot() {
  cd "$dir"
  if guest_running; then echo "the guest in $dir already runs" >&2 && exit 1; fi
  rm -f serial.{in,out}
  mkfifo serial.{in,out}
  truncate --size 2G transfer
  # With -icount, the guest's clock counts a nanosecond per instruction, so a busy host causes no timeouts in it.
  TMPDIR=$dir QEMU_MODULE_DIR=$tools/usr/lib/x86_64-linux-gnu/qemu \
    LD_LIBRARY_PATH=$tools/usr/lib/x86_64-linux-gnu:$tools/lib/x86_64-linux-gnu \
    "$tools/usr/bin/qemu-system-x86_64" -L "$tools/usr/share/qemu" -L "$tools/usr/share/seabios" \
    -accel tcg -icount shift=0 -smp 1 -m "${1:-2G}" \
    -nodefaults -nic none -display none -daemonize -pidfile "$dir/pid" -device virtio-rng \
    -drive file=disk,format=raw,if=virtio,snapshot=on -drive file=transfer,format=raw,if=virtio,readonly=on \
    -serial file:console.log -serial pipe:serial -kernel kernel -initrd initrd \
    -append 'root=/dev/vda rw console=ttyS0 mitigations=off norandmaps' # fixed addresses let QEMU reuse translated code
  await true
}

# Repeats a command in the guest until it succeeds, for up to half an hour.
await() {
  local deadline=$((SECONDS + 1800))
  until guest_run 5 <<< "$1" > /dev/null; do
    if ((SECONDS > deadline)) || ! guest_running; then
      echo "the guest does not respond; see $dir/console.log" >&2 && exit 1
    fi
    sleep 1
  done
}

# Sends standard input as one line, and prints the reply up to this request's end marker.
guest_run() {
  local id=$RANDOM$RANDOM deadline=$((SECONDS + ${1:-3600})) line
  guest_running || { echo "the guest in $dir does not run" >&2; return 1; }
  printf '\n%s %s\n' "$id" "$(base64 --wrap 0)" > "$dir/serial.in"
  while ((SECONDS < deadline)) && IFS= read -r -t $((deadline - SECONDS + 1)) line; do
    case $line in
      "=end $id "*) return "${line##* }" ;;
      "=end "* | "") ;;
      *) printf '%s\n' "$line" ;;
    esac
  done < "$dir/serial.out"
  echo "the guest did not finish the script"
  return 124
}

guest_put() {
  tar --create --directory "$1" . | dd of="$dir/transfer" bs=1M conv=notrunc status=none
  guest_run <<< 'blockdev --flushbufs /dev/vdb && tar --extract --touch --file /dev/vdb'
}

guest_reboot() {
  guest_run <<< 'touch /run/before-reboot && systemd-run --quiet --on-active=1 --timer-property=AccuracySec=1s systemctl reboot'
  await '[ ! -e /run/before-reboot ]'
}

guest_stop() {
  guest_running || return 0
  kill "$(< "$dir/pid")"
  while guest_running; do sleep 0.1; done
}

declare -F "guest_$2" > /dev/null || usage
"guest_$2" "${@:3}"
