# shellcheck shell=bash
# What the checks share. This runs only in the guest, because it deletes Antfarm's data.
[ -e /usr/local/sbin/serial-shell ] || { echo "this is not the guest" >&2; exit 1; }
set -Eeuo pipefail
trap 'echo "failed: $BASH_COMMAND, in ${FUNCNAME[*]:-} at lines $LINENO ${BASH_LINENO[*]}" >&2' ERR
trap '[ $? = 0 ] || journalctl --unit "antfarm-*" --lines 40 --output short-monotonic --no-hostname' EXIT

# Where programs record what they do. It outlasts a reboot.
work=/srv/jobs

# The forager's cgroup.
unit=/sys/fs/cgroup/system.slice/antfarm-forager.service

# The functions are called through `await` and `not` too, where `set -e` is off.
not() { ! "$@"; }
same() { [ "$1" = "$2" ] || { echo "found '$1' instead of '$2'" >&2; false; }; }
property() { systemctl show --value --property "$2" "antfarm-$1"; }
has() { same "$(property "$1" "$2")" "$3"; }
has_restarted() { (($(property "$1" NRestarts) >= $2)); }
signal() { kill "-$2" "$(property "$1" MainPID | grep -vx 0)"; }
client() { antfarm --timeout 30s "$@"; }

# logged UNIT PATTERN [OPTION...]
logged() { journalctl --quiet --unit "antfarm-$1" --grep "$2" "${@:3}" > /dev/null; }

# Checks set the wall clock, which $SECONDS follows.
uptime_seconds() { cut -d . -f 1 /proc/uptime; }

# Repeats a command until it succeeds, for up to a minute.
await() {
  local deadline=$(($(uptime_seconds) + 60))
  while (($(uptime_seconds) < deadline)); do
    if "$@" > /dev/null 2>&1; then return; fi
    sleep 1
  done
  "$@"
}

# drop_in UNIT LINE...
drop_in() {
  printf '%s\n' '[Service]' "${@:2}" | install -D -m 0644 /dev/stdin "/etc/systemd/system/antfarm-$1.service.d/check.conf"
  systemctl daemon-reload
}

reset() {
  if systemctl --quiet is-active docker.service; then
    docker ps --all --quiet | xargs --no-run-if-empty docker rm --force --volumes > /dev/null
    systemctl --quiet stop docker.service containerd.service
  fi
  systemctl stop --no-block 'antfarm-*'
  systemctl kill --signal KILL 'antfarm-*.service' 2> /dev/null || true
  systemctl stop 'antfarm-*'
  systemctl reset-failed
  # shellcheck disable=SC2114 # this runs in the guest, where only the checks write to /srv
  rm -rf /etc/antfarm /etc/systemd/system/{,*.wants/}antfarm-* /var/lib/{,private/}antfarm* /srv/* colony
  dpkg --purge antfarm > /dev/null 2>&1
  journalctl --quiet --rotate --vacuum-time 1us
  install -d -m 1777 $work
}

install_package() { dpkg --install "$1.deb" > /dev/null; }

# configure OPTION...: runs `cluster init`, and installs the first queen's and the forager's files as the guide does.
configure() {
  antfarm cluster init --forager worker --out colony "$@" > /dev/null 2>&1
  cat >> colony/worker/forager.toml << END
[tools.hold]
command = ["sh", "-c", 'cd $work; echo started >> \$ANTFARM_GRAPH; until [ -e \$ANTFARM_GRAPH.go ]; do sleep 1; done']
output = "log"
END
  sed -i '1i allow_shell = true' colony/worker/forager.toml
  # Frequent heartbeats would use up the emulated CPU.
  sed -i '1i raft.heartbeat = "300ms"\nraft.election_timeout_min = "1s"\nraft.election_timeout_max = "1500ms"' colony/*/queen.toml
  for host in 127.0.0.1 worker; do cp -R "colony/$host"/* /etc/antfarm/; done
  connect
}

# shellcheck source=/dev/null
connect() { source colony/client.env; }

# deploy PACKAGE: starts one queen and one forager, with TLS.
deploy() {
  install_package "$1"
  configure --queen 127.0.0.1
  systemctl --quiet enable --now antfarm-queen antfarm-forager
}

# Starts three queens on the loopback addresses. Two run under copies of the packaged unit.
start_three_queens() {
  for id in 2 3; do
    cp -R colony/127.0.0.$id /etc/antfarm/queen$id
    chown -R antfarm-queen: /etc/antfarm/queen$id
    sed -i "s|^data_dir = .*|data_dir = '/var/lib/antfarm/queen$id'|" /etc/antfarm/queen$id/queen.toml
    sed "s|antfarm/queen\.toml|antfarm/queen$id/queen.toml|; s|=antfarm/queen$|&$id|" \
      /usr/lib/systemd/system/antfarm-queen.service > /etc/systemd/system/antfarm-queen$id.service
    if [ -d /etc/systemd/system/antfarm-queen.service.d ]; then cp -R /etc/systemd/system/antfarm-queen{,$id}.service.d; fi
  done
  systemctl daemon-reload
  systemctl start antfarm-queen{,2,3}
  await client cluster status --all
}

# Makes the store's directory as the manual describes.
share_store() {
  groupadd --force farm
  for role in queen forager; do usermod --append --groups farm antfarm-$role; done
  install -d -m 2770 -g farm /srv/store
}

has_backup() { compgen -G "$1/*/backups/*.json"; }

# hold GRAPH [NODE-FIELDS]: starts a guarded program that runs until `release`.
hold() {
  client --quiet tool apply - <<< 'tools.hold = {cost_class = "cpu", effects = "guarded", timeout = "20m"}' > /dev/null
  client --quiet submit - <<< "{id: $1, nodes: {a: {tool: hold, ${2:-}}}}" > /dev/null
  await test -s "$work/$1"
}

release() { touch "$work/$1.go"; }

# Ends a program of `hold`, and checks that it was never interrupted.
succeeds_once() {
  release "$1"
  timeout 60 antfarm --quiet graph wait "$1" > /dev/null
  same "$(< "$work/$1")" started
}

# runs COMMAND [NODE-FIELDS]: runs a shell command as a node.
runs() { timeout 60 antfarm --quiet submit --wait - <<< "{id: g$SRANDOM, nodes: {a: {run: '$1', ${2:-}}}}" > /dev/null; }

# submit GRAPH COMMAND [NODE-FIELDS]: starts a shell command as the node `a`.
submit() { client --quiet submit - <<< "{id: $1, nodes: {a: {run: '$2', retries: 0, ${3:-}}}}" > /dev/null; }

# fails_with GRAPH PATTERN
fails_with() {
  not timeout 120 antfarm --quiet graph wait "$1" > /dev/null 2>&1
  client node show "$1/a" | grep ^reason | tee /dev/stderr | grep "$2" > /dev/null
}

# Whether the only attempt with a cgroup is limited to half a CPU and 64 MiB.
is_limited() { same "$(cat $unit/attempt-*/{cpu,memory}.max | xargs)" '50000 100000 67108864'; }

# Outlasts a lease, so that a guarded program survives only if it is renewed.
outlast_lease() { sleep 12; }
