# Adds the email domain to the accounts, fills it in and tells the analysts.
id: account-domains
defaults: {retries: 2}
nodes:
  migrate:
    effects: guarded
    run: |
      python3 - <<'PY'
      import os, sqlite3, time
      db = sqlite3.connect(os.environ["WORLD"] + "/app.db", timeout=10)
      db.execute("BEGIN IMMEDIATE")
      db.execute("ALTER TABLE accounts ADD COLUMN domain TEXT")
      db.execute("CREATE INDEX IF NOT EXISTS accounts_domain ON accounts (domain)")
      db.commit()
      time.sleep(0.1)
      db.execute("ANALYZE")
      PY
  backfill:
    effects: idempotent
    after: [migrate]
    array: {count: 2}
    run: |
      sleep 0.1
      sqlite3 -cmd '.timeout 10000' "$WORLD/app.db" \
        "UPDATE accounts SET domain = substr(email, instr(email, '@') + 1) WHERE id % 2 = $ANTFARM_ARRAY_INDEX"
  announce:
    effects: irrevocable
    after: [backfill]
    run: echo 'accounts.domain is ready' >> "$WORLD/outbox"
