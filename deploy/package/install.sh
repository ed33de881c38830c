#!/bin/sh
# Installs or upgrades Antfarm from the unpacked tarball, with the same result as the .deb. Run it as root.
set -eu
[ "$(id -u)" = 0 ] || { echo "$0: run this as root" >&2; exit 1; }
cd "$(dirname "$0")"
umask 022

usr/bin/antfarm --version # fails before anything changes if this host cannot run the binary
find usr -type d | while read -r directory; do [ -d "/$directory" ] || mkdir "/$directory"; done

# Files are unlinked first, so running daemons keep their old binary.
cp --recursive --remove-destination --no-preserve=all usr/. /usr/
chmod 0755 /usr/bin/antfarm /usr/lib/antfarm/*

exec /usr/lib/antfarm/setup
