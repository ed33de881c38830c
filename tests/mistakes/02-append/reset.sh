#!/bin/sh
# Empties and seeds $WORLD.
set -eu
rm -rf "${WORLD:?}"
mkdir -p "$WORLD"
cd "$WORLD"
mkdir meters share
printf '%s\n' 'day;meter;kwh' '2026-12-02;m1;14' '2026-12-02;m2;9' > meters/2026-12-02.txt
printf '%s\n' 2026-12-01,m1,12 2026-12-01,m2,7 > share/2026-12.csv
: > outbox
