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
      quote=$("$WORLD/bank/quote")
      sleep 0.2
      sql "UPDATE rates SET tick = ${quote%,*}, rate = ${quote#*,} WHERE currency = '$CURRENCY'"
