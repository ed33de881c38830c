# Credits loyalty points for the day's purchases and updates the members' tiers.
id: loyalty-points
defaults: {retries: 2}
nodes:
  purchases:
    effects: pure
    output: json
    run: cat "$WORLD/purchases.json"
  credit:
    effects: idempotent
    persistent: true
    for_each: {$ref: purchases}
    args: {$item: ""}
    run: |
      exec python3 - <<'PY'
      import json, os, sqlite3, time
      db = sqlite3.connect(os.environ["WORLD"] + "/loyalty.db", timeout=10)
      credited = set()
      replies = open(4, "w", buffering=1)
      print(json.dumps({"ready": True}), file=replies)
      for line in open(3):
          request = json.loads(line)
          key = request["env"]["ANTFARM_IDEMPOTENCY_KEY"]
          member, points = request["args"]["member"], request["args"]["cents"] // 100
          with db:
              if key not in credited:
                  db.execute("UPDATE members SET points = points + ? WHERE name = ?", (points, member))
          credited.add(key)
          time.sleep(0.1)
          print(json.dumps({"id": request["id"], "result": points}), file=replies)
      PY
  tiers:
    effects: idempotent
    after: [credit]
    run: |
      sqlite3 -cmd '.timeout 10000' "$WORLD/loyalty.db" "UPDATE members SET tier = 'gold' WHERE points >= 100"
