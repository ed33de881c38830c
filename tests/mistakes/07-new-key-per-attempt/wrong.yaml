# Pays the approved refunds and records their receipts.
id: refunds
defaults: {retries: 2}
nodes:
  approved:
    effects: pure
    output: json
    run: sqlite3 -json "$WORLD/support.db" 'SELECT ticket, cents FROM refunds WHERE approved ORDER BY ticket'
  pay:
    effects: idempotent
    for_each: {$ref: approved}
    args: {TICKET: {$item: /ticket}, CENTS: {$item: /cents}}
    output: json
    run: |
      key=$(python3 -c 'import uuid; print(uuid.uuid4())')
      receipt=$("$WORLD/payments/refund" "$key" "$TICKET" "$CENTS")
      sleep 0.1
      echo "{\"ticket\": $TICKET, \"receipt\": $receipt}"
  record:
    effects: idempotent
    args: {PAID: {$ref: pay}}
    run: |
      sqlite3 -cmd '.timeout 10000' "$WORLD/books.db" "INSERT OR REPLACE INTO receipts
        SELECT json_extract(value, '$.ticket'), json_extract(value, '$.receipt') FROM json_each('$PAID')"
