#!/bin/sh
# Empties and seeds $WORLD.
set -eu
rm -rf "${WORLD:?}"
mkdir -p "$WORLD"
cd "$WORLD"
mkdir partner
sqlite3 shop.db "
  CREATE TABLE stock (sku TEXT PRIMARY KEY, units INTEGER);
  INSERT INTO stock VALUES ('bolt', 900), ('drill', 4), ('glue', 31), ('saw', 12);"
