#!/bin/sh
# Empties and seeds $WORLD.
set -eu
rm -rf "${WORLD:?}"
mkdir -p "$WORLD"
cd "$WORLD"
mkdir articles index
echo 'reset your password' > articles/1.txt
echo 'change your address' > articles/2.txt
echo password > index/terms.txt
sqlite3 metrics.db 'CREATE TABLE gauges (name TEXT PRIMARY KEY, value INTEGER)'
