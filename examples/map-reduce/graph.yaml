# Map and reduce: finds files, counts the words of each in parallel, and merges the counts.
# The scripts and the texts travel with the graph, and the counts through the object store.
#
#   find ──► count[0…] ── counts.txt ──► total ── words.txt
#
#   antfarm dev --allow-shell --exec examples/map-reduce/graph.yaml --download out
#
# Or start `antfarm dev --allow-shell`, and in another terminal:
#
#   antfarm submit --wait --id queens --param 'pattern=q*' examples/map-reduce/graph.yaml
#   antfarm graph results queens total
#   antfarm node files queens/count               # one file per instance
#   antfarm node download queens/total --to out   # every word, the most frequent first
id: map-reduce
params:
  dir: texts   # beside this file
  pattern: "*.md"
files: ["*.sh", "{{ dir }}"]
nodes:
  find:
    run: find "./$DIR" -type f -name "$PATTERN"
    args: {DIR: {$param: dir}, PATTERN: {$param: pattern}}
    output: lines
  count:
    for_each: {$ref: find}
    run: sh count.sh < "$FILE" > counts.txt
    args: {FILE: {$item: ""}}
    outputs: [counts.txt]
  total:
    run: sh total.sh
    inputs: [count]   # arrives as count/0/counts.txt, count/1/counts.txt and so on
    outputs: [words.txt]
    output: json
