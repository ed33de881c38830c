# shellcheck shell=bash
# A reload validates first and keeps the main process, so a stop after it or during it still drains.

check() {
  deploy current
  hold reloaded
  local pid option
  pid=$(property forager MainPID)
  sed -i '1i slotz = 4' /etc/antfarm/forager.toml
  not systemctl reload antfarm-forager 2> /dev/null
  await logged forager 'not reloading.*slotz' --priority err
  has forager SubState running

  # A file that only root can read, and no /bin/kill, which is not a dependency of the package.
  sed '/^\[labels\]/a new = "label"' colony/worker/forager.toml | install -m 0600 /dev/stdin /etc/antfarm/forager.toml
  not grep '^Exec.*kill' /usr/lib/systemd/system/antfarm-*
  systemctl reload antfarm-forager
  runs true 'requires: {new: label}'
  has forager MainPID "$pid"

  signal forager HUP
  await has_restarted forager 1
  await has forager SubState running
  succeeds_once reloaded

  for option in quiet no-block; do
    systemctl start antfarm-forager
    hold "stopped-$option"
    systemctl "--$option" reload antfarm-forager
    systemctl stop --no-block antfarm-forager
    await has forager StatusText 'Waiting for running attempts'
    [ $option = no-block ] || outlast_lease
    has forager ActiveState deactivating
    succeeds_once "stopped-$option"
    await has forager MainPID 0
    await not pgrep --uid antfarm-forager
  done
}
