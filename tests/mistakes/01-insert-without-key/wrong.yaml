# Loads the day's paid orders into the warehouse and totals them.
id: daily-orders
defaults: {retries: 2}
nodes:
  extract:
    effects: pure
    outputs: [orders.csv]
    run: |
      sqlite3 -csv "$WORLD/shop.db" "SELECT id, day, cents FROM orders WHERE state = 'paid'" > orders.csv
  load:
    effects: idempotent
    inputs: [extract]
    run: |
      sleep 0.1
      sqlite3 -bail "$WORLD/warehouse.db" <<'SQL'
      .timeout 10000
      CREATE TEMP TABLE incoming (id, day, cents);
      .import --csv orders.csv incoming
      INSERT INTO sales SELECT * FROM incoming;
      SQL
  total:
    effects: idempotent
    after: [load]
    run: |
      sqlite3 -cmd '.timeout 10000' "$WORLD/warehouse.db" \
        'INSERT OR REPLACE INTO revenue SELECT day, sum(cents) FROM sales GROUP BY day'
