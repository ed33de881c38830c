# The pipeline that samples.yaml runs for each sample. It provides `reference`.
params: {name: , source: }
result: {$ref: count}
nodes:
  fetch:
    run: grep -xE '[ACGT]+' "$FILE" > reads.txt || { echo "$FILE has no reads" >&2; exit 1; }
    args: {FILE: "{{ source }}/{{ name }}"}
    outputs: reads.txt
  select:
    run: tr -cd "$(cat bases.txt)" < reads.txt > selected.txt
    inputs: [fetch, reference]
    outputs: selected.txt
  count:
    run: echo "$NAME $(wc -c < selected.txt)" | tee "$NAME.count"
    args: {NAME: {$param: name}}
    inputs: select
    outputs: "{{ name }}.count"
    output: text
