#!/bin/sh
# systemctl VERB [--now] [UNIT]: stands for systemctl, as far as our units and our guide use it.
set -eu

values() { cat "$file" "/etc/systemd/system/$unit.service.d"/*.conf 2>/dev/null | sed -n "s/^$1=//p"; }
value() { values "$1" | tail -n 1; }
alive() { [ -s "$pid_file" ] && grep -q '^State:[[:space:]]*[^Z[:space:]]' "/proc/$(cat "$pid_file")/status" 2>/dev/null; }

start() {
  user=$(value User)
  for state in $(values StateDirectory); do
    mkdir -p "/var/lib/$state"
    chmod "$(value StateDirectoryMode)" "/var/lib/$state"
    [ "$(stat -c %U "/var/lib/$state")" = "$user" ] || chown -R "$user:" "/var/lib/$state"
  done
  USER=$user sh -ec "$(values ExecStartPre | sed -n 's/^+//p')"
  rm -f "$pid_file"
  (exec </dev/null >>"/var/log/$unit.log" 2>&1; supervise) &
  until [ -s "$pid_file" ]; do sleep 0.01; done
}

# Of the reasons for a restart, only SIGKILL occurs in the tests.
supervise() {
  while :; do
    # No word of the line is quoted in a unit of ours, so the shell divides it as systemd would.
    setsid setpriv --reuid="$user" --regid="$user" --init-groups $(value ExecStart) &
    echo $! >"$pid_file"
    wait $! && status=0 || status=$?
    case $status,$(value Restart) in 137,always | 137,on-failure) sleep "$(value RestartSec)" ;; *) return ;; esac
  done
}

# As KillMode=process has it: what else there may be goes on.
stop() {
  kill -TERM "$(cat "$pid_file")"
  while alive; do sleep 0.05; done
}

verb=$1
[ "$verb" != daemon-reload ] || exit 0
shift
[ "$1" != --now ] || shift
unit=$1 file=/etc/systemd/system/$1.service pid_file=/var/log/$1.pid
[ -e "$file" ] || file=/usr/lib/systemd/system/$1.service
test -r "$file"
case $verb in
  enable | start) alive || start ;;
  stop) stop ;;
  restart) stop && start ;;
  *) echo "systemctl $verb is not what the guide used so far" >&2; exit 1 ;;
esac
