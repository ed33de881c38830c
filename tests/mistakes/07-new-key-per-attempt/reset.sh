#!/bin/sh
# Empties and seeds $WORLD.
set -eu
rm -rf "${WORLD:?}"
mkdir -p "$WORLD"
cd "$WORLD"
sqlite3 support.db "
  CREATE TABLE refunds (ticket INTEGER PRIMARY KEY, cents INTEGER, approved INTEGER);
  INSERT INTO refunds VALUES (11, 500, 1), (12, 9900, 0), (13, 1250, 1), (14, 300, 1);"
sqlite3 books.db 'CREATE TABLE receipts (ticket INTEGER PRIMARY KEY, receipt INTEGER)'
mkdir payments
sqlite3 payments/paid.db 'CREATE TABLE paid (receipt INTEGER PRIMARY KEY, key TEXT UNIQUE, ticket INTEGER, cents INTEGER)'
cat > payments/refund <<'API'
#!/bin/sh
# refund KEY TICKET CENTS: pays once for each idempotency key, and prints the receipt.
exec sqlite3 -cmd '.timeout 10000' "$WORLD/payments/paid.db" "
  INSERT OR IGNORE INTO paid (key, ticket, cents) VALUES ('$1', $2, $3);
  SELECT receipt FROM paid WHERE key = '$1';"
API
chmod +x payments/refund
