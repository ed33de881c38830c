#!/bin/sh
# Empties and seeds $WORLD.
set -eu
rm -rf "${WORLD:?}"
mkdir -p "$WORLD"
cd "$WORLD"
mkdir vendor cache
printf '%s\n' bolt,10 nut,5 > vendor/page-1.csv
printf '%s\n' drill,4900 saw,2100 > vendor/page-2.csv
printf '%s\n' glue,350 tape,200 > vendor/page-3.csv
sqlite3 shop.db 'CREATE TABLE products (sku TEXT PRIMARY KEY, cents INTEGER)'
