#!/bin/sh
# Exits with 0 if $WORLD is right, and otherwise prints what is wrong.
set -u
cd "${WORLD:?}" || exit 1
status=0
expect() {
  [ "$2" = "$3" ] || { printf '%s: expected "%s", found "%s"\n' "$1" "$2" "$3"; status=1; }
}
expect 'cached catalog' "$(cat vendor/page-*.csv)" "$(cat cache/catalog-2026-12.csv)"
expect 'count and sum of the prices' '6|7565' "$(sqlite3 shop.db 'SELECT count(*), sum(cents) FROM products')"
exit "$status"
