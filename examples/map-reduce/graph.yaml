# Map and reduce: finds files, counts the words of each in parallel, and adds up the counts.
#
# From the repository root:
#   antfarm dev --allow-shell --exec examples/map-reduce/graph.yaml
#
# Or start `antfarm dev --allow-shell` there, and in another terminal:
#   antfarm submit --wait --id rust-words --param dir=crates/api --param 'pattern=*.rs' examples/map-reduce/graph.yaml
#   antfarm graph results rust-words total
#   antfarm node show 'rust-words/count[0]'   # one file and its count
#
# With foragers on several hosts, `dir` must be an absolute path on a shared file system.
id: map-reduce
params:
  dir: docs
  pattern: "*.md"
nodes:
  files:
    run: find "$DIR" -type f -name "$PATTERN"
    args: {DIR: {$param: dir}, PATTERN: {$param: pattern}}
    output: lines
  count:
    for_each: {$ref: files}
    run: wc -w < "$FILE"
    args: {FILE: {$item: ""}}
    output: json
  total:
    # COUNTS is the JSON list of all results, such as [120,45].
    run: |
      echo "$COUNTS" | tr -d '[]' | awk -F, '
        { for (i = 1; i <= NF; i++) words += $i; printf "{\"files\": %d, \"words\": %d}", NF, words }'
    args: {COUNTS: {$ref: count}}
    output: json
