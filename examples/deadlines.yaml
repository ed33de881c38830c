# Counts primes, with deadlines and nodes pinned to foragers.
#
#   here ────────────┐
#   there ───────────┼──► count
#   too-late ──► more
#
#   antfarm submit --wait examples/deadlines.yaml   # exits with status 1, because a node expires
#   antfarm graph show deadlines --nodes
#   antfarm node explain deadlines/too-late
#
# A node that misses its deadline is `expired`: it does not start, or it is cancelled. Ready nodes run earliest deadline
# first, and those without a deadline last.
id: deadlines
# Policy for a missed deadline: fail_graph (the default), skip_successors, or continue.
on_deadline: skip_successors
nodes:
  # A pinned node waits while its forager is full or unavailable; `antfarm node explain` shows why.
  here: {tool: primes, args: {from: 1, to: 20000}, pin: forager-1, deadline: 2099-01-01T00:00:00Z}
  there: {tool: primes, args: {from: 20001, to: 40000}, pin: forager-2, deadline: 2099-01-01T00:00:00Z}
  count: {tool: echo, args: {"1 to 20000": {$ref: "here#/primes"}, "20001 to 40000": {$ref: "there#/primes"}}}
  # No forager has this name, so the node waits until it expires, and its successor is skipped.
  too-late: {tool: primes, args: {from: 40001, to: 60000}, pin: absent, deadline: 2s}
  more: {tool: echo, args: {"40001 to 60000": {$ref: "too-late#/primes"}}}
