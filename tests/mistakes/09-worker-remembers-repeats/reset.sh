#!/bin/sh
# Empties and seeds $WORLD.
set -eu
rm -rf "${WORLD:?}"
mkdir -p "$WORLD"
cd "$WORLD"
cat > purchases.json <<'JSON'
[{"id": 1, "member": "ada", "cents": 2500},
 {"id": 2, "member": "bob", "cents": 6000},
 {"id": 3, "member": "ada", "cents": 1000}]
JSON
sqlite3 loyalty.db "
  CREATE TABLE members (name TEXT PRIMARY KEY, points INTEGER, tier TEXT);
  INSERT INTO members VALUES ('ada', 80, 'basic'), ('bob', 10, 'basic');"
