#!/bin/sh
# Exits with 0 if $WORLD is right, and otherwise prints what is wrong.
set -u
cd "${WORLD:?}" || exit 1
status=0
expect() {
  [ "$2" = "$3" ] || { printf '%s: expected "%s", found "%s"\n' "$1" "$2" "$3"; status=1; }
}
expect domains example.com,example.org,example.net \
  "$(sqlite3 app.db 'SELECT domain FROM accounts ORDER BY id' | paste -sd,)"
expect outbox 'accounts.domain is ready' "$(cat outbox)"
exit "$status"
