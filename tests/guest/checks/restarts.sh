# shellcheck shell=bash
# A hardened queen pauses for a drill, loses its disk and repairs itself, all in one process and under the watchdog.

check() {
  install_package current
  configure --queen 127.0.0.{1,2,3} --allow-drills
  sed -i '1i lease.ttl = "30s"' colony/*/queen.toml /etc/antfarm/queen.toml # allows a longer pause
  drop_in queen WatchdogSec=4s
  start_three_queens
  client --quiet cluster transfer --to 2 > /dev/null
  local pid
  pid=$(property queen MainPID)

  await inject pause
  await grep '^State:.T' "/proc/$pid/status"
  await not grep '^State:.T' "/proc/$pid/status"

  install_package current # the queen's binary is now a deleted file
  await inject lose_disk
  await has_started 3 # without its data, and then in its next generation
  await test ! -e /var/lib/antfarm/queen/set-aside
  has queen MainPID "$pid"
  has queen WatchdogUSec 4s
  same "$(< "/proc/$pid/comm")" antfarm
}

has_started() { same "$(journalctl --unit antfarm-queen | grep -c 'queen started')" "$1"; }

api() {
  curl --silent --fail-with-body --cacert "$ANTFARM_CA" --oauth2-bearer "$ANTFARM_TOKEN" "https://127.0.0.1:7101/v1/$1" "${@:2}"
}

# `drill run` would choose the queen itself, and add a load that this check does not need.
inject() {
  api drills/drill-0000000000000001 --request PUT --json '{"plan": "guest"}' &&
    api drill | jq --arg kind "$1" '{$kind, duration_ms: 6000, process, term, number: (.fault.number + 1)}' |
    api drills/drill-0000000000000001/fault --json @-
}
