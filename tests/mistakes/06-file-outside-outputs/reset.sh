#!/bin/sh
# Empties and seeds $WORLD.
set -eu
rm -rf "${WORLD:?}"
mkdir -p "$WORLD"
cd "$WORLD"
mkdir reports
sqlite3 crm.db "
  CREATE TABLE customers (id INTEGER PRIMARY KEY, country TEXT, active INTEGER);
  INSERT INTO customers VALUES (1, 'DE', 1), (2, 'FR', 1), (3, 'DE', 1), (4, 'FR', 0), (5, 'US', 1);"
