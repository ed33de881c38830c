# Counts the lines of three files. One does not exist, so its branch fails and the others continue.
#
#   readme ────► readme-report
#   missing ───► missing-report      fails, so its successor is skipped
#   changelog ─► changelog-report
#
#   antfarm submit --wait examples/failing-branch.yaml   # exits with status 1
#   antfarm graph show failing-branch --nodes            # the state of each node
#   antfarm node logs failing-branch/missing             # the program's log
#   antfarm node explain failing-branch/missing-report   # why it was skipped
#   antfarm graph results failing-branch                 # the results of the other branches
#
# After creating the file, rerun only the failed branch:
#
#   antfarm graph retry --wait failing-branch
id: failing-branch
# fail_graph (the default) would cancel the other branches as soon as one node has failed.
on_failure: continue
nodes:
  readme: {tool: count-lines, args: {path: ./README.md}}
  missing: {tool: count-lines, args: {path: ./NO-SUCH-FILE.md}}
  changelog: {tool: count-lines, args: {path: ./CHANGELOG.md}}
  readme-report: {tool: echo, args: {lines: {$ref: "readme#/lines"}}}
  missing-report: {tool: echo, args: {lines: {$ref: "missing#/lines"}}}
  changelog-report: {tool: echo, args: {lines: {$ref: "changelog#/lines"}}}
