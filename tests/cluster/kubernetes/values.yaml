image: antfarm
store: {claim: store}
backup: {url: "file:///srv/backups", claim: backups}
monitoring: {enabled: true, tokenSecret: metrics}
drills: {schedule: "0 10 * * 2"}
queens:
  readyAfterSeconds: 13 # DNS_DELAY and 10 s
  config:
    backup: {every: 30s}
    raft: {election_timeout_min: 600ms, election_timeout_max: 1200ms}
foragers:
  config:
    allow_shell: true
    tools:
      hold:
        command: [sh, -c, "echo started >> /srv/store/starts; until [ -e /srv/store/release ]; do sleep 0.2; done; echo 1"]
  overrides:
    "2": {config: {labels: {extra: "yes"}}}
