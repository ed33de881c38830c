#!/bin/sh
# Exits with 0 if $WORLD is right, and otherwise prints what is wrong.
set -u
cd "${WORLD:?}" || exit 1
status=0
expect() {
  [ "$2" = "$3" ] || { printf '%s: expected "%s", found "%s"\n' "$1" "$2" "$3"; status=1; }
}
expect 'monthly file' '2026-12-01,m1,12 2026-12-01,m2,7 2026-12-02,m1,14 2026-12-02,m2,9' \
  "$(paste -sd' ' share/2026-12.csv)"
expect outbox 'December has 4 readings' "$(cat outbox)"
exit "$status"
