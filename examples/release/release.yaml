# Deploys a version that is not live yet, asks before production, and always removes the staging area.
#
#   antfarm dev --allow-shell
#   antfarm submit --param version=2 examples/release/release.yaml
#   antfarm node pending
#   antfarm node approve release-2/go --value '"CHG-42"'
#   antfarm graph cancel release-2      # instead: unstage still runs
#
# A directory stands in for the systems that a real deployment would call.
id: release-{{ version }}
params: {version: , site: /tmp/antfarm-site}
on_cancel: cleanup
x-args: &args {SITE: {$param: site}, VERSION: {$param: version}}
nodes:
  live:
    description: The version in production
    run: if [ -e "$SITE/live" ]; then cat "$SITE/live"; fi
    args: *args
    output: text
  stage:
    if: results.live != params.version
    run: mkdir -p "$SITE/staging" && echo "$VERSION" > "$SITE/staging/version"
    args: *args
  go:
    after: stage
    approval: {prompt: "Put version {{ version }} into production?"}
    deadline: 1h
  promote:
    run: cp "$SITE/staging/version" "$SITE/live" && echo "$VERSION $TICKET" >> "$SITE/history"
    args: {<<: *args, TICKET: {$ref: go}}
  announce:
    description: Fails unless the site has a directory named chat
    after: promote
    run: echo "version $VERSION is live" >> "$SITE/chat/messages"
    args: *args
    optional: true
    retries: 0
  unstage:
    when: always
    run: rm -rf "$SITE/staging"
    args: *args
