# A typical Airflow DAG as a graph: a mapped task, a passed value, retries and an alert. See docs/migrate.md.
#
#   antfarm dev --allow-shell --param scheduled_date=2026-12-01 --exec examples/from-airflow/sales.yaml
id: sales-{{ scheduled_date }}
params: {scheduled_date: {$required: string}}
defaults: {retries: 2, backoff: 5m}
nodes:
  regions: {run: printf 'eu\nus\n', output: lines}
  load:
    for_each: {$ref: regions}
    run: echo "loaded $REGION for $DAY"
    args: {REGION: {$item: ""}, DAY: "{{ scheduled_date }}"}
    output: text
  report: {tool: echo, args: {$ref: load}}
  alert:
    when: failure
    run: echo "sales failed with $CAUSE"
    args: {CAUSE: {$failures: /0/cause}}
