# Fetches a batch of orders from an HTTP API with a secret token, and posts an alert if a call fails.
#
#   python3 examples/http-batch/server.py &
#   antfarm dev --tools examples/http-batch/tools.toml --exec examples/http-batch/graph.yaml
#
# Add --param 'orders=[1, 404]' to see the alert in the server's output.
id: http-batch
on_failure: continue
params:
  api: http://127.0.0.1:8642
  orders: [1, 2, 3]
nodes:
  fetch:
    tool: get-order
    for_each: {$param: orders}
    args: {api: {$param: api}, order: {$item: ""}}
  report:
    tool: echo
    args: {$ref: fetch}
  alert:
    tool: post-json
    when: failure
    args: {api: {$param: api}, path: alerts, body: {$failures: ""}}
