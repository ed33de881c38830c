#!/bin/sh
# Empties and seeds $WORLD.
set -eu
rm -rf "${WORLD:?}"
mkdir -p "$WORLD"
cd "$WORLD"
sqlite3 shop.db "
  CREATE TABLE orders (id INTEGER PRIMARY KEY, day TEXT, cents INTEGER, state TEXT);
  INSERT INTO orders VALUES (1, '2026-12-01', 1200, 'paid'), (2, '2026-12-01', 800, 'cancelled'),
    (3, '2026-12-01', 450, 'paid'), (4, '2026-12-01', 3000, 'paid');"
sqlite3 warehouse.db "
  CREATE TABLE sales (order_id INTEGER, day TEXT, cents INTEGER);
  CREATE TABLE revenue (day TEXT PRIMARY KEY, cents INTEGER);"
