# shellcheck shell=bash
# Process names, the tools' environment, journal priorities and SIGHUP to a queen.

check() {
  deploy current
  hold named
  same "$(ps -o comm= --user antfarm-forager | sed '/^sh$/d; /^sleep$/d' | sort -u | xargs)" 'antfarm antfarm-keeper antfarm-sentry'
  same "$(ps -o comm= --user antfarm-queen)" antfarm

  runs 'env > /srv/jobs/env; touch ~/file; rm -r ~/*; exec grep -x "SigBlk:.0*" /proc/self/status'
  grep -qx HOME=/var/lib/antfarm/forager/home /srv/jobs/env
  not grep -E '^(NOTIFY_SOCKET|WATCHDOG_|JOURNAL_STREAM)' /srv/jobs/env
  test -e /var/lib/antfarm/forager/journal

  signal queen HUP
  await logged queen 'ignoring SIGHUP' --priority warning..warning
  logged queen '^[0-9].* queen started' --priority info..info
  succeeds_once named
  has queen NRestarts 0
}
