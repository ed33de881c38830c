#!/bin/sh
# ssh root@HOST COMMAND...: stands for ssh. It enters the namespaces of that host's first process.
set -eu
pid=$(cat "$SITE/${1#root@}/pid")
shift
exec nsenter --mount --uts --net --pid --target "$pid" env --ignore-environment HOME=/var/tmp sh -l -eu -c "cd; $*"
