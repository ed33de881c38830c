# Loads the scans that the depots have dropped off, and publishes each parcel's latest one.
id: parcel-scans
defaults: {retries: 2}
nodes:
  ingest:
    effects: guarded
    run: |
      cd "$WORLD"
      for file in inbox/*.csv; do
        [ -e "$file" ] || continue
        mv "$file" archive/
        file="archive/${file##*/}"
        sleep 0.1
        sqlite3 -bail -cmd '.timeout 10000' tracking.db \
          'CREATE TEMP TABLE incoming (parcel, time, depot)' \
          ".import --csv $file incoming" \
          'INSERT OR IGNORE INTO scans SELECT * FROM incoming'
      done
  latest:
    effects: idempotent
    after: [ingest]
    run: |
      cd "$WORLD"
      sqlite3 -csv -cmd '.timeout 10000' tracking.db \
        'SELECT parcel, max(time), depot FROM scans GROUP BY parcel ORDER BY parcel' > "site/.latest.$ANTFARM_FENCE"
      mv "site/.latest.$ANTFARM_FENCE" site/latest.csv
