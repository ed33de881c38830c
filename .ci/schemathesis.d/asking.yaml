# Gives the routes for approvals something to list and to answer.
id: asking
on_failure: continue
nodes:
  go: {approval: {prompt: "Go on?"}, array: {count: 100}}
