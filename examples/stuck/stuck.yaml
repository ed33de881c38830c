# A graph that does not finish, for three different reasons. See docs/stuck-graphs.md.
#
#   antfarm dev --allow-shell
#   antfarm submit examples/stuck/stuck.yaml
#   antfarm graph show stuck --nodes
#   antfarm node explain stuck/train
#   antfarm graph cancel stuck
id: stuck
nodes:
  download:
    run: echo "the server is not ready" >&2; exit 75
    retries: 10
    backoff: 5m
  train: {tool: noop, requires: {gpu: a100}}
  sign-off: {approval: {prompt: "Publish the model?"}}
  publish: {tool: noop, after: [download, train, sign-off]}
