#!/bin/sh
# Exits with 0 if $WORLD is right, and otherwise prints what is wrong.
set -u
cd "${WORLD:?}" || exit 1
status=0
expect() {
  [ "$2" = "$3" ] || { printf '%s: expected "%s", found "%s"\n' "$1" "$2" "$3"; status=1; }
}
expect 'orders in sales' 1,3,4 "$(sqlite3 warehouse.db 'SELECT order_id FROM sales ORDER BY 1' | paste -sd,)"
expect revenue '2026-12-01|4650' "$(sqlite3 warehouse.db 'SELECT * FROM revenue')"
exit "$status"
