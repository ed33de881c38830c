#!/bin/sh
# Empties and seeds $WORLD.
set -eu
rm -rf "${WORLD:?}"
mkdir -p "$WORLD"
cd "$WORLD"
echo currency=USD > checkout.conf
mkdir bank
sqlite3 bank/market.db 'CREATE TABLE market (tick INTEGER); INSERT INTO market VALUES (100)'
cat > bank/quote <<'API'
#!/bin/sh
# Prints the tick and the rate of the latest quote. The market moves between any two calls.
exec sqlite3 -csv -cmd '.timeout 10000' "$WORLD/bank/market.db" \
  'UPDATE market SET tick = tick + 1 RETURNING tick, 1 + tick / 1000.0'
API
chmod +x bank/quote
sqlite3 checkout.db "
  CREATE TABLE rates (currency TEXT PRIMARY KEY, tick INTEGER, rate REAL);
  INSERT INTO rates VALUES ('USD', 100, 1.1);
  CREATE TABLE audit (old_tick INTEGER, new_tick INTEGER);
  CREATE TRIGGER rate_changed AFTER UPDATE ON rates BEGIN INSERT INTO audit VALUES (old.tick, new.tick); END;"
