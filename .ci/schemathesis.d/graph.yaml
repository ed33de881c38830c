# Gives the read routes results, an array, a failure, a skipped node and a sub-graph to return.
id: fixture
on_failure: continue
nodes:
  one: {tool: echo, args: {text: hello}}
  fan: {tool: echo, array: {count: 3}, args: {from: {$ref: one}}}
  bad: {tool: fail, retries: 0}
  skipped: {tool: echo, after: [bad]}
  sub: {optional: true, if: results.one != null, graph: {nodes: {bad: {tool: fail, retries: 0}}}}
