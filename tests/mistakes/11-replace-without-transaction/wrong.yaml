# Replaces one day of the page-view table with counts from the web log.
id: page-views
params: {day: "2026-12-02"}
defaults: {retries: 2}
nodes:
  arrived:
    effects: pure
    args: {DAY: {$param: day}}
    run: test -e "$WORLD/logs/$DAY.done" || exit 75
  parse:
    effects: pure
    after: [arrived]
    args: {DAY: {$param: day}}
    outputs: [pages.csv]
    run: cut -d' ' -f2 "$WORLD/logs/$DAY.log" > pages.csv
  replace:
    effects: idempotent
    inputs: [parse]
    args: {DAY: {$param: day}}
    run: |
      sql() { sqlite3 -bail -cmd '.timeout 10000' "$WORLD/stats.db" "$@"; }
      sql "DELETE FROM views WHERE day = '$DAY'"
      sleep 0.2
      sql 'CREATE TEMP TABLE hits (page)' '.import --csv pages.csv hits' \
        "INSERT INTO views SELECT '$DAY', page, count(*) FROM hits GROUP BY page"
  top:
    effects: pure
    after: [replace]
    args: {DAY: {$param: day}}
    output: text
    run: |
      sqlite3 -cmd '.timeout 10000' "$WORLD/stats.db" "SELECT page FROM views WHERE day = '$DAY' ORDER BY hits DESC LIMIT 1"
