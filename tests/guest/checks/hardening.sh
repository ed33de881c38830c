# shellcheck shell=bash
# The hardened queen shares a directory store with the forager, and writes backups to a directory of its own.

check() {
  install_package current
  same "$(systemd-analyze verify --man=no /usr/lib/systemd/system/antfarm-* 2>&1)" ''
  configure --queen 127.0.0.1 --store file:///srv/store --http-port 443
  share_store
  install -D -m 644 -t /etc/systemd/system/antfarm-queen.service.d /etc/antfarm/store.conf
  systemd-analyze security --threshold 24 antfarm-queen | tail -n 1

  install -d -m 0700 -o antfarm-queen /srv/backups
  sed -i -e '/^\[backup\]/a url = "file:///srv/backups"' -e '1i storage.engine = "sled"' /etc/antfarm/queen.toml
  drop_in queen ReadWritePaths=/srv/backups AmbientCapabilities=CAP_NET_BIND_SERVICE
  systemctl start antfarm-queen antfarm-forager
  runs 'echo made > out' 'outputs: [out]'
  await has_backup /srv/backups
  same "$(find /srv/store -type d ! -perm 2770 -o ! -group farm)" ''
  has queen NRestarts 0
}
