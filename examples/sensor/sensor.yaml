# Waits for a file without holding a slot, then loads it. Alerts if the file does not come in time.
#
#   antfarm dev --allow-shell
#   antfarm submit examples/sensor/sensor.yaml
#   antfarm node explain sensor/arrived
#   seq 3 > /tmp/antfarm-orders.csv
#   antfarm graph results sensor load
id: sensor
params: {file: /tmp/antfarm-orders.csv, every: 5s, within: 1h}
nodes:
  arrived:
    run: test -s "$FILE" || exit 75
    args: &file {FILE: {$param: file}}
    backoff: {$param: every}
    retries: 1000
    deadline: {$param: within}
  load: {run: wc -l < "$FILE", args: *file, after: arrived, output: json}
  alert: {run: echo "$FILE was not loaded", args: *file, when: failure, output: text}
