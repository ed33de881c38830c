#!/bin/sh
# Empties and seeds $WORLD.
set -eu
rm -rf "${WORLD:?}"
mkdir -p "$WORLD"
cd "$WORLD"
mkdir inbox archive site
printf '%s\n' p1,08:00,bonn p2,08:05,bonn > inbox/bonn.csv
printf '%s\n' p1,12:30,kiel p3,12:40,kiel > inbox/kiel.csv
printf '%s\n' p2,15:10,ulm > inbox/ulm.csv
sqlite3 tracking.db 'CREATE TABLE scans (parcel TEXT, time TEXT, depot TEXT, PRIMARY KEY (parcel, time))'
