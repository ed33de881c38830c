# shellcheck shell=bash
# Readiness and the watchdog need no other host, and the watchdog restarts a daemon whose loop hangs.

check() {
  install_package current
  configure --queen 127.0.0.{1,2,3}
  for role in forager queen; do
    has $role Type notify
    grep -q '^WatchdogSec=' /usr/lib/systemd/system/antfarm-$role.service
  done
  # The TLS handshakes between three starting queens keep the emulated CPU busy for more than 3 s. The forager's
  # timeout must be well within a lease.
  drop_in queen WatchdogSec=10s
  drop_in forager WatchdogSec=3s
  systemctl start antfarm-forager
  start_three_queens
  client --quiet cluster transfer --to 1 > /dev/null
  systemctl stop antfarm-queen{2,3}
  not antfarm --timeout 5s submit - <<< '{id: lost, nodes: {a: {tool: noop}}}' 2> /dev/null
  sleep 25
  for role in queen forager; do has $role NRestarts 0; done
  systemctl restart antfarm-queen
  curl --silent --fail --cacert colony/ca.pem https://127.0.0.1:7101/healthz > /dev/null
  systemctl start antfarm-queen2

  hang queen consensus
  hold adopted
  hang forager tokio-
  succeeds_once adopted
}

# hang UNIT PREFIX: freezes the threads with such a name. The main thread, which feeds the watchdog, keeps running.
hang() {
  local frozen process task
  process=/proc/$(property "$1" MainPID)
  # A forager runs below its unit's cgroup, which has controllers and so cannot have a threaded child.
  frozen=/sys/fs/cgroup$(sed -n 's/^0:://p' "$process/cgroup")/frozen
  mkdir "$frozen"
  echo threaded > "$frozen/cgroup.type"
  for task in "$process"/task/*; do
    if grep -qs "^$2" "$task/comm"; then echo "${task##*/}" > "$frozen/cgroup.threads"; fi
  done
  echo 1 > "$frozen/cgroup.freeze"
  await has_restarted "$1" 1
  logged "$1" 'Watchdog timeout'
  await has "$1" SubState running
}
