# shellcheck shell=bash
# shellcheck disable=SC2154 # common.sh sets `unit`
# A persistent worker keeps its cgroup and its limits between attempts, also while its forager restarts.

check() {
  deploy current
  install -m 755 /dev/stdin /srv/jobs/worker << 'END'
#!/bin/sh
echo $$ >> /srv/jobs/starts
echo '{"ready":true}' >&4
while read -r request <&3; do
  command=${request#*'"args":"'}; eval "${command%%'"'*}" || exit
  echo "${request%%,*},\"result\":null}" >&4
done
END
  local options='persistent: true, effects: pure, resources: {cpus: 0.5, memory: 64MiB}'
  runs 'exec /srv/jobs/worker' "$options, args: 'setsid sleep 600 &'"
  is_limited
  same "$(cat "$unit"/attempt-*/cgroup.procs)" "$(< /srv/jobs/starts)"

  signal forager KILL
  await has_restarted forager 1
  runs 'exec /srv/jobs/worker' "$options, args: 'grep attempt- /proc/self/cgroup'"
  is_limited

  submit hog 'exec /srv/jobs/worker' "$options, args: tail /dev/zero"
  fails_with hog 'limit of 64MiB'
  same "$(wc -l < /srv/jobs/starts)" 1
  not compgen -G "$unit/attempt-*"
  runs 'exec /srv/jobs/worker' "$options, args: 'true'"
  same "$(wc -l < /srv/jobs/starts)" 2
}
