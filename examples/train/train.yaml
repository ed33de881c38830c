# Fits a line to a column of numbers. The script and the data travel with the graph, so the foragers need only Python.
#
#   fetch ── rows.txt ──► fit ── model.json
#
#   antfarm dev --allow-shell --exec examples/train/train.yaml --download out
#
# Or on a cluster that has an object store, and foragers with `allow_shell = true`:
#
#   antfarm submit --wait examples/train/train.yaml
#   antfarm node files train/fit
#   antfarm node download train/fit --to out
id: train
files: [fit.py, lib/]
nodes:
  fetch: {run: seq 1000000 > rows.txt, outputs: [rows.txt]}
  fit: {run: python3 fit.py rows.txt > model.json, inputs: [fetch], outputs: [model.json]}
