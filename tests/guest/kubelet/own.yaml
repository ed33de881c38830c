# For one node with one emulated CPU.
image: localhost/antfarm:test
store: {claim: store}
queens:
  antiAffinity: preferred
  readyAfterSeconds: 15 # the DNS server's TTL and 10 s
  config:
    raft: {heartbeat: 300ms, election_timeout_min: 1500ms, election_timeout_max: 3s}
  resources:
    requests: {cpu: 150m, memory: 512Mi}
    limits: {memory: 512Mi}
foragers:
  image: localhost/antfarm-python:test
  config: {allow_shell: true, allow_install: true, slots: 4}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 512Mi}
  # The guest reaches no package index.
  env: [{name: UV_OFFLINE, value: "1"}, {name: UV_FIND_LINKS, value: /wheels}]
  volumes: [{name: wheels, configMap: {name: wheels}}]
  volumeMounts: [{name: wheels, mountPath: /wheels}]
  overrides:
    "0": {sharedMemory: 128Mi}
