#!/bin/sh
# Exits with 0 if $WORLD is right, and otherwise prints what is wrong.
set -u
cd "${WORLD:?}" || exit 1
status=0
expect() {
  [ "$2" = "$3" ] || { printf '%s: expected "%s", found "%s"\n' "$1" "$2" "$3"; status=1; }
}
expect members 'ada|115|gold bob|70|basic' "$(sqlite3 loyalty.db 'SELECT * FROM members ORDER BY 1' | paste -sd' ')"
exit "$status"
