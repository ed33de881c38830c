# The graph of schedule.yaml, which sets scheduled_date.
id: export-{{ scheduled_date }}
params: {scheduled_date: {$required: string}}
files: [export.sh]
nodes:
  export:
    run: sh export.sh "$DAY" > orders.csv
    args: {DAY: "{{ scheduled_date }}"}
    outputs: [orders.csv]
    timeout: 2h
