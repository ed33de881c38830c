# shellcheck shell=bash
# A reboot stops the queen only after the forager has drained, and starts both again.

check() {
  deploy current
  hold draining
  # This unit stops together with the forager. It ends the program later than a lease without a queen would.
  systemd-run --quiet --remain-after-exit --property 'ExecStop=sh -c "sleep 15; touch /srv/jobs/draining.go"' true
}

after_reboot() {
  connect
  await has forager SubState running
  succeeds_once draining
  runs true
  same "$(journalctl --boot -1 --output cat --grep '^Stopp(ed|ing) antfarm-' | cut -d . -f 1 | xargs)" \
    'Stopping antfarm-forager Stopped antfarm-forager Stopping antfarm-queen Stopped antfarm-queen'
}
