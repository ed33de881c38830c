# Fetches 20 orders from an API that allows five requests per second. See docs/rate-limits.md.
#
#   python3 examples/http-batch/server.py &
#   antfarm dev --tools examples/rate-limit/tools.toml --exec examples/rate-limit/orders.yaml
id: orders
params: {api: "http://127.0.0.1:8642"}
nodes:
  fetch:
    tool: get-order
    for_each: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20]
    args: {api: {$param: api}, order: {$item: ""}}
