# Refreshes the exchange rate that the checkout uses.
id: exchange-rate
defaults: {retries: 2}
nodes:
  currency:
    effects: pure
    output: text
    run: cut -d= -f2 "$WORLD/checkout.conf"
  refresh:
    effects: idempotent
    args: {CURRENCY: {$ref: currency}}
    run: |
      sql() { sqlite3 -bail -cmd '.timeout 10000' "$WORLD/checkout.db" "$1"; }
      sql "CREATE TABLE IF NOT EXISTS fences (key TEXT PRIMARY KEY, fence INTEGER);
           INSERT INTO fences VALUES ('$ANTFARM_IDEMPOTENCY_KEY', $ANTFARM_FENCE)
           ON CONFLICT (key) DO UPDATE SET fence = max(fence, excluded.fence)"
      quote=$("$WORLD/bank/quote")
      sleep 0.2
      changed=$(sql "UPDATE rates SET tick = ${quote%,*}, rate = ${quote#*,} WHERE currency = '$CURRENCY'
                     AND (SELECT fence FROM fences WHERE key = '$ANTFARM_IDEMPOTENCY_KEY') = $ANTFARM_FENCE;
                     SELECT changes()")
      [ "$changed" = 1 ] || exit 76
