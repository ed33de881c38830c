# Finds the most frequent words in this project's documents.
#
#   texts ──┬──► words[0…159] ──┬──► report
#           └──► whole ─────────┘
#
#   antfarm submit --wait examples/wordcount.yaml
#
# `words` counts in 160 shards of the alphabet, and `whole` counts everything at once.
# `report` sums the shards and checks that both counts agree, even after a failover.
id: wordcount
defaults: {timeout: 1m}
nodes:
  texts: {tool: list-texts}
  words:
    tool: count-shard
    array: {count: 160}
    # Each shard sleeps 3 s, which leaves time to kill the leader.
    args: {shards: 160, pause: 3, texts: {$ref: texts}}
  whole: {tool: count-whole, args: {texts: {$ref: texts}}}
  report: {tool: report, args: {whole: {$ref: "whole#/words"}, shards: {$ref: words}}}
