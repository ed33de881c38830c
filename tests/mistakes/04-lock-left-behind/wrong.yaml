# Rebuilds the search index of the help articles and records its size.
id: search-index
defaults: {retries: 2}
nodes:
  tokenize:
    effects: pure
    outputs: [words.txt]
    run: |
      cat "$WORLD"/articles/*.txt > all.txt
      tr -cs 'a-z' '\n' < all.txt > words.txt
  rebuild:
    effects: guarded
    inputs: [tokenize]
    run: |
      lock="$WORLD/index/rebuild.lock"
      (set -C; echo $$ > "$lock") || { echo 'another rebuild is running' >&2; exit 75; }
      trap 'rm -f "$lock"' EXIT
      next="$WORLD/index/.terms.$ANTFARM_FENCE"
      sort -u words.txt > "$next"
      sleep 0.2
      mv "$next" "$WORLD/index/terms.txt"
  record:
    effects: idempotent
    after: [rebuild]
    run: |
      terms=$(wc -l < "$WORLD/index/terms.txt")
      sqlite3 -cmd '.timeout 10000' "$WORLD/metrics.db" "INSERT OR REPLACE INTO gauges VALUES ('terms', $terms)"
