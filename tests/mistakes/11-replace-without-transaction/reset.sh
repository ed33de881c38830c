#!/bin/sh
# Empties and seeds $WORLD.
set -eu
rm -rf "${WORLD:?}"
mkdir -p "$WORLD"
cd "$WORLD"
mkdir logs
printf 'GET %s 200\n' /home /cart /home /help /home /cart > logs/2026-12-02.log
: > logs/2026-12-02.done
sqlite3 stats.db "
  CREATE TABLE views (day TEXT, page TEXT, hits INTEGER);
  INSERT INTO views VALUES ('2026-12-01', '/home', 7), ('2026-12-02', '/home', 1);"
