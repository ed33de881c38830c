# yaml-language-server: $schema=../../crates/model/graph.schema.json
#
# Unpacks one day's sales, appends them to an SQLite table and reports the revenue. Needs gzip and sqlite3.
# The report fails at first. After the fix, a retry continues there and does not load the rows again.
#
# In a copy of this directory, start `antfarm dev --tools tools.toml`. Then, in another terminal:
#
#   $ gzip sales-2026-12-01.csv
#   $ antfarm submit --wait --param date=2026-12-01 etl.yaml   # fails: no such table: prices
#   $ sqlite3 sales.db '.import --csv prices.csv prices'
#   $ antfarm graph retry --wait etl-2026-12-01
#   $ antfarm graph results etl-2026-12-01 report
id: etl-{{ date }}   # each date runs once
params:
  date:              # required
nodes:
  unpack: {tool: unpack, args: {date: {$param: date}}}
  load: {tool: load, args: {date: {$param: date}}, after: unpack}
  report:
    tool: query
    after: load
    args:
      sql: SELECT day, sum(count * cents) AS cents FROM sales JOIN prices USING (item) GROUP BY day
