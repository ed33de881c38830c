# shellcheck shell=bash
# The steps of docs/upgrades.md, from the package of a release, while a guarded program runs.

check() {
  deploy previous
  hold upgraded
  runs 'echo kept > ~/.netrc'
  local previous
  previous=$(antfarm --version)
  install_package current
  if [[ $previous == *' 0.1.1'* ]]; then
    for role in queen forager; do drop_in $role WatchdogSec=5s; done
    sleep 7 # the old processes do not feed the new units' watchdog
    for role in queen forager; do has $role NRestarts 0; done
    signal queen HUP # kills a queen of 0.1.1
    await has_restarted queen 1
  else
    systemctl restart antfarm-queen
  fi
  await has queen StatusText Running

  sed -i '1i slotz = 4' /etc/antfarm/forager.toml
  not systemctl reload antfarm-forager 2> /dev/null
  has forager SubState running
  sed -i 1d /etc/antfarm/forager.toml
  systemctl reload antfarm-forager
  await has forager StatusText Running
  runs 'grep kept ~/.netrc; test ~ = /var/lib/antfarm/forager/home'

  # Later upgrades keep the process.
  local pid
  pid=$(property forager MainPID)
  install_package current
  systemctl reload antfarm-forager
  same "$(readlink "/proc/$pid/exe")" /usr/bin/antfarm
  succeeds_once upgraded

  client --quiet cluster upgrade > /dev/null
  share_store
  printf '[store]\nurl = "file:///srv/store"\n' | tee --append /etc/antfarm/{queen,forager}.toml > /dev/null
  printf '[backup]\nevery = "1h"\n' >> /etc/antfarm/queen.toml
  drop_in queen ReadWritePaths=/srv/store
  systemctl restart antfarm-queen antfarm-forager
  runs 'echo made > out' 'outputs: [out]'
  runs 'grep attempt- /proc/self/cgroup' 'resources: {memory: 64MiB}'
  await has_backup /srv/store

  dpkg --remove antfarm > /dev/null
  await not pgrep --uid antfarm-queen,antfarm-forager
}
