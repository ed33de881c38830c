# shellcheck shell=bash
# shellcheck disable=SC2154 # common.sh sets `unit`
# shellcheck disable=SC2016 # the programs expand their own variables
# The kernel limits attempts with a request, the unit limits the others, and programs outlive their forager in cgroups.

check() {
  deploy current
  hold neighbor 'resources: {cpus: 0.5, memory: 64MiB}'
  client forager show worker | grep -i cgroup
  is_limited

  submit hog 'tail /dev/zero' 'resources: {memory: 64MiB}'
  fails_with hog 'limit of 64MiB.*peak of 6[4-9]MiB'
  runs 'head -c 100M /dev/zero > cached; cat cached > /dev/null' 'resources: {memory: 32MiB}'
  runs 'timeout 2 yes > /dev/null || grep "^nr_throttled [1-9]" /sys/fs/cgroup$(cut -d : -f 3 /proc/self/cgroup)/cpu.stat' \
    'resources: {cpus: 0.1}'

  submit unlimited 'exec dd if=/dev/zero of=/dev/null bs=1900M count=1'
  fails_with unlimited 'signal 9'
  grep -q '^oom [1-9]' "$unit"/memory.events.local
  for role in queen forager; do has $role NRestarts 0; done

  kills_other_users
  outlives_foragers
  succeeds_once neighbor
  not compgen -G "$unit/attempt-*"

  hold orphaned 'resources: {memory: 64MiB}'
  local group=("$unit"/attempt-*)
  kill -KILL "$(pgrep -x antfarm-keeper)"
  await not test -d "${group[0]}"
  release orphaned
  systemctl restart antfarm-forager
  runs 'grep attempt- /proc/self/cgroup' 'resources: {cpus: 1}'
}

# Only cgroup.kill reaches a process of root that does not descend from the sentry.
kills_other_users() {
  submit foreign 'cut -d : -f 3 /proc/self/cgroup > /srv/jobs/group; sleep 600' 'resources: {memory: 32MiB}'
  await test -s /srv/jobs/group
  sleep 60 &
  echo $! > "/sys/fs/cgroup$(< /srv/jobs/group)/cgroup.procs"
  client --quiet graph cancel foreign > /dev/null
  not wait $! 2> /dev/null
}

outlives_foragers() {
  local name restarts=0
  systemctl daemon-reload
  systemctl reload antfarm-forager
  await is_limited
  for name in HUP KILL; do
    submit "after-$name" 'cd /srv/jobs; touch $ANTFARM_GRAPH; while [ -e $ANTFARM_GRAPH ]; do sleep 0.2; done; tail /dev/zero' \
      'resources: {memory: 32MiB}'
    await test -e "/srv/jobs/after-$name"
    signal forager $name
    await has forager SubState auto-restart
    rm "/srv/jobs/after-$name"
    await has_restarted forager $((++restarts))
    fails_with "after-$name" 'limit of 32MiB'
    await is_limited
  done
  has forager NRestarts 2
  not logged forager 219/CGROUP
}
