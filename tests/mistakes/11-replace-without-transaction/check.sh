#!/bin/sh
# Exits with 0 if $WORLD is right, and otherwise prints what is wrong.
set -u
cd "${WORLD:?}" || exit 1
status=0
expect() {
  [ "$2" = "$3" ] || { printf '%s: expected "%s", found "%s"\n' "$1" "$2" "$3"; status=1; }
}
expect views '2026-12-01|/home|7 2026-12-02|/cart|2 2026-12-02|/help|1 2026-12-02|/home|3' \
  "$(sqlite3 stats.db 'SELECT * FROM views ORDER BY 1, 2' | paste -sd' ')"
exit "$status"
