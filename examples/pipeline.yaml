# Lists the headings of this project's two longest documents, passing results from node to node.
#
#   largest ──┬──► first ───┬──► summary
#             └──► second ──┘
#
#   antfarm submit --wait examples/pipeline.yaml
#   antfarm graph results pipeline summary
#
# {$ref: NODE} is replaced by that node's result, and makes the node a dependency.
# A JSON Pointer (RFC 6901) after # selects a part of the result.
id: pipeline
nodes:
  largest: {tool: largest-texts, args: {most: 3}}
  first: {tool: headings, args: {path: {$ref: "largest#/texts/0/path"}}}
  second: {tool: headings, args: {path: {$ref: "largest#/texts/1/path"}}}
  # The built-in `echo` returns its arguments, so it can combine results.
  summary:
    tool: echo
    args:
      total_bytes: {$ref: "largest#/total"}
      longest: {$ref: "largest#/texts/0"}   # an object
      about: [{$ref: first}, {$ref: second}]
