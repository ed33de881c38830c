# shellcheck shell=bash
# A program survives the change from a unit without a delegated cgroup to the packaged one, and back.

check() {
  install_package current
  configure --queen 127.0.0.1
  drop_in forager Delegate=no ExecStopPost= MemoryMax=
  systemctl start antfarm-queen antfarm-forager
  hold before 'resources: {memory: 64MiB}'
  client forager show worker | grep -i watch

  drop_in forager
  systemctl reload antfarm-forager
  restart 1
  hold after 'resources: {memory: 64MiB}'
  client forager show worker | grep -i cgroup

  drop_in forager Delegate=no ExecStopPost= MemoryMax=
  restart 2
  succeeds_once before
  succeeds_once after
  not logged forager 219/CGROUP
}

restart() {
  signal forager HUP
  await has_restarted forager "$1"
  await has forager SubState running
}
