# Gives the read routes results, an array, a failure and a skipped node to return.
id: fixture
on_failure: continue
nodes:
  one: {tool: echo, args: {text: hello}}
  fan: {tool: echo, array: {count: 3}, args: {from: {$ref: one}}}
  bad: {tool: fail, retries: 0}
  skipped: {tool: echo, after: [bad]}
