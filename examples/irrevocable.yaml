# Sends a letter, which cannot be undone. An attempt with an unknown outcome is never retried automatically.
#
#   write ──► send ──► archive
#
#   antfarm submit examples/irrevocable.yaml
#   antfarm graph show irrevocable
#
# The attempt times out after 2 s with an unknown outcome, so `send` enters needs_decision. Check whether it took effect:
#
#   cat /tmp/antfarm-outbox
#
# Then decide, with the fencing token that `explain` prints:
#
#   antfarm node explain irrevocable/send
#   antfarm node decide irrevocable/send succeed --fence 4711 --result '{"sent": "to the queen"}' --why 'it is in the outbox'
#   antfarm graph results irrevocable archive
#
# If the letter was not sent, retry or fail the node:
#
#   antfarm node decide irrevocable/send retry --fence 4711
#   antfarm node decide irrevocable/send fail --fence 4711 --why 'we write another one'
#
# A tool that detects repeats needs no decision. Declare it `idempotent` if it uses ANTFARM_IDEMPOTENCY_KEY, or `guarded`
# if it uses ANTFARM_FENCE.
id: irrevocable
nodes:
  write: {tool: echo, args: {text: the colony is well}}
  send:
    tool: send-letter
    args: {outbox: /tmp/antfarm-outbox, to: the queen, letter: {$ref: write}, seconds: 60}
    timeout: 2s
  archive: {tool: echo, args: {archived: {$ref: send}}}
