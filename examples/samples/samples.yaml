# Runs each sample through the pipeline in sample.yaml. A bad sample fails alone, and is retried alone.
#
#   mkdir -p /tmp/antfarm-samples
#   echo ACGT > /tmp/antfarm-samples/a; echo oops > /tmp/antfarm-samples/b; echo GGCC > /tmp/antfarm-samples/c
#   antfarm dev --allow-shell
#   antfarm submit --wait examples/samples/samples.yaml     # each.1.fetch fails
#   echo ATAT > /tmp/antfarm-samples/b
#   antfarm graph retry samples
#   antfarm graph results samples report
#
# The directory stands in for an instrument's server. All other files pass through the cluster's store.
id: samples
params: {source: /tmp/antfarm-samples}
defaults: {shell: bash, retries: 0}
nodes:
  list: {run: ls "$SOURCE", args: {SOURCE: {$param: source}}, output: lines}
  reference: {run: echo GC > bases.txt, outputs: bases.txt}
  each:
    for_each: {$ref: list}
    graph: sample.yaml
    args: {name: {$item: ""}, source: {$param: source}}
    inputs: reference
  report:
    run: printf '%s\0' each/*/*.count | sort -zV | xargs -0 cat   # a plain glob puts each/10 before each/2
    inputs: each
    output: lines
