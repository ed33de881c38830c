# Downloads a vendor's catalog, unless it is cached, and loads it.
id: vendor-catalog
defaults: {retries: 2}
nodes:
  download:
    effects: guarded
    run: |
      target="$WORLD/cache/catalog-2026-12.csv"
      if [ -s "$target" ]; then echo 'already downloaded'; exit 0; fi
      next="$WORLD/cache/.catalog.$ANTFARM_FENCE"
      for page in 1 2 3; do
        cat "$WORLD/vendor/page-$page.csv"
        sleep 0.1
      done > "$next"
      mv "$next" "$target"
  load:
    effects: idempotent
    after: [download]
    run: |
      cd "$WORLD"
      sqlite3 -bail shop.db <<'SQL'
      .timeout 10000
      CREATE TEMP TABLE incoming (sku, cents);
      .import --csv cache/catalog-2026-12.csv incoming
      INSERT OR REPLACE INTO products SELECT * FROM incoming;
      SQL
