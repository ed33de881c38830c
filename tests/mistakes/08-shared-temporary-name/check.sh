#!/bin/sh
# Exits with 0 if $WORLD is right, and otherwise prints what is wrong.
set -u
cd "${WORLD:?}" || exit 1
status=0
expect() {
  [ "$2" = "$3" ] || { printf '%s: expected "%s", found "%s"\n' "$1" "$2" "$3"; status=1; }
}
expect feed 'sku,units bolt,900 drill,4 glue,31 saw,12' "$(paste -sd' ' partner/feed.csv)"
expect checksum "$(cd partner && sha256sum feed.csv)" "$(cat partner/feed.sha256)"
exit "$status"
