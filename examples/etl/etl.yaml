# yaml-language-server: $schema=../../crates/model/graph.schema.json
#
# Unpacks one day's sales, appends them to an SQLite table and reports the revenue. Needs gzip and sqlite3.
# The report fails at first. After the fix, a retry continues there and does not load the rows again.
# The day's file travels with the graph. The database outlives it, so `load` and `report` need foragers that can reach it.
#
# In a copy of this directory, start `antfarm dev --tools tools.toml`. Then, in another terminal:
#
#   $ gzip sales-2026-12-01.csv
#   $ antfarm submit --wait --param date=2026-12-01 --param dir="$PWD" etl.yaml   # fails: no such table: prices
#   $ sqlite3 sales.db '.import --csv prices.csv prices'
#   $ antfarm graph retry --wait etl-2026-12-01
#   $ antfarm graph results etl-2026-12-01 report
id: etl-{{ date }}   # each date runs once
params:
  date:              # required
  dir:               # required: the absolute path of the directory with sales.db
files: ["sales-{{ date }}.csv.gz"]
nodes:
  unpack: {tool: unpack, args: {date: {$param: date}}, outputs: ["*.csv"]}
  load:
    tool: load
    args: {dir: {$param: dir}}
    inputs: {sales.csv: "unpack/sales-{{ date }}.csv"}
  report:
    tool: query
    after: load
    args:
      dir: {$param: dir}
      sql: SELECT day, sum(count * cents) AS cents FROM sales JOIN prices USING (item) GROUP BY day
