#!/bin/sh
# container.sh ROOT ro|rw BINARY [SOURCE TARGET ro|rw]... -- COMMAND...
# Runs in new namespaces. In place of an image, the root has this machine's /usr and the binary under test.
set -eu
root=$1 access=$2 binary=$3
shift 3
mkdir -p "$root"
mount -t tmpfs -o mode=755 root "$root"

bind() {
  if [ -d "$1" ]; then mkdir -p "$root$2"; else install -D /dev/null "$root$2"; fi
  mount --bind -o "$3" "$1" "$root$2"
}

for path in /usr /bin /lib /lib64; do [ ! -e "$path" ] || bind "$path" "$path" ro; done
for path in /proc /dev/null /dev/urandom; do bind "$path" "$path" rw; done
for file in hosts nsswitch.conf; do bind "$file" "/etc/$file" ro; done
bind "$binary" /opt/antfarm ro
while [ "$1" != -- ]; do
  bind "$1" "$2" "$3"
  shift 3
done
shift
mount -o "remount,bind,$access" "$root"
exec setsid chroot "$root" "$@"
