#!/bin/sh
# Exits with 0 if $WORLD is right, and otherwise prints what is wrong.
set -u
cd "${WORLD:?}" || exit 1
status=0
expect() {
  [ "$2" = "$3" ] || { printf '%s: expected "%s", found "%s"\n' "$1" "$2" "$3"; status=1; }
}
expect 'refreshed rates' USD \
  "$(sqlite3 checkout.db 'SELECT currency FROM rates WHERE tick > 100 AND abs(rate - 1 - tick / 1000.0) < 1e-9')"
expect 'quotes that an older one replaced' '' "$(sqlite3 checkout.db 'SELECT * FROM audit WHERE new_tick < old_tick')"
exit "$status"
