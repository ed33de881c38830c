#!/bin/sh
# Exits with 0 if $WORLD is right, and otherwise prints what is wrong.
set -u
cd "${WORLD:?}" || exit 1
status=0
expect() {
  [ "$2" = "$3" ] || { printf '%s: expected "%s", found "%s"\n' "$1" "$2" "$3"; status=1; }
}
expect terms address,change,password,reset,your "$(paste -sd, index/terms.txt)"
expect 'visible files of the index' terms.txt "$(ls index)"
expect gauges 'terms|5' "$(sqlite3 metrics.db 'SELECT * FROM gauges')"
exit "$status"
