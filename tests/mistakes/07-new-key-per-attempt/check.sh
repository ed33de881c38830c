#!/bin/sh
# Exits with 0 if $WORLD is right, and otherwise prints what is wrong.
set -u
cd "${WORLD:?}" || exit 1
status=0
expect() {
  [ "$2" = "$3" ] || { printf '%s: expected "%s", found "%s"\n' "$1" "$2" "$3"; status=1; }
}
expect payments '11|500 13|1250 14|300' \
  "$(sqlite3 payments/paid.db 'SELECT ticket, cents FROM paid ORDER BY 1' | paste -sd' ')"
expect receipts "$(sqlite3 payments/paid.db 'SELECT ticket, receipt FROM paid ORDER BY 1')" \
  "$(sqlite3 books.db 'SELECT * FROM receipts ORDER BY 1')"
exit "$status"
