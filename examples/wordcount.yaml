# Finds the most frequent words in this project's documents.
#
#   texts ──┬──► words[0…31] ───┬──► report
#           └──► whole ─────────┘
#
#   antfarm dev --tools examples/tools.toml --exec examples/wordcount.yaml --kill-leader
#
# `words` counts in 32 shards of the alphabet, and `whole` counts everything at once.
# `report` sums the shards and checks that both counts agree, even after a failover.
id: wordcount
max_parallel: 4
defaults: {timeout: 1m}
nodes:
  texts: {tool: list-texts}
  words:
    tool: count-shard
    array: {count: 32}
    args: {shards: 32, texts: {$ref: texts}}
  whole: {tool: count-whole, args: {texts: {$ref: texts}}}
  report: {tool: report, args: {whole: {$ref: "whole#/words"}, shards: {$ref: words}}}
