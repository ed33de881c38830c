#!/bin/sh
# Exits with 0 if $WORLD is right, and otherwise prints what is wrong.
set -u
cd "${WORLD:?}" || exit 1
status=0
expect() {
  [ "$2" = "$3" ] || { printf '%s: expected "%s", found "%s"\n' "$1" "$2" "$3"; status=1; }
}
expect scans 5 "$(sqlite3 tracking.db 'SELECT count(*) FROM scans')"
expect inbox '' "$(ls inbox)"
expect archive 'archive/bonn.csv archive/kiel.csv archive/ulm.csv' "$(echo archive/*)"
expect 'latest scans' 'p1,12:30,kiel p2,15:10,ulm p3,12:40,kiel' "$(paste -sd' ' site/latest.csv)"
exit "$status"
