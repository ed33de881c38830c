#!/bin/sh
# Empties and seeds $WORLD.
set -eu
rm -rf "${WORLD:?}"
mkdir -p "$WORLD"
cd "$WORLD"
sqlite3 app.db "
  CREATE TABLE accounts (id INTEGER PRIMARY KEY, email TEXT);
  INSERT INTO accounts VALUES (1, 'ada@example.com'), (2, 'bob@example.org'), (3, 'eve@example.net');"
: > outbox
