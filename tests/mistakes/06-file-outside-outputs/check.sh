#!/bin/sh
# Exits with 0 if $WORLD is right, and otherwise prints what is wrong.
set -u
cd "${WORLD:?}" || exit 1
status=0
expect() {
  [ "$2" = "$3" ] || { printf '%s: expected "%s", found "%s"\n' "$1" "$2" "$3"; status=1; }
}
expect report 'DE,2 FR,1 US,1' "$(paste -sd' ' reports/countries.csv)"
exit "$status"
