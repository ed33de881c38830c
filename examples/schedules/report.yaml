# The graph of nightly.yaml. The schedule sets scheduled_date; without a schedule, give it yourself:
#
#   antfarm submit --wait --param scheduled_date=2026-12-01 examples/schedules/report.yaml
id: report-{{ scheduled_date }}
params:
  scheduled_date: {$required: string}
  region: all
nodes:
  report: {tool: echo, args: {file: "sales-{{ region }}-{{ scheduled_date }}.csv"}}
