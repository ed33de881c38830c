#!/bin/bash
# check.sh DIR: installs the .deb and the tarball in DIR and runs a graph. Run it as root.
# Each scenario has its own network and processes, and overlays on /etc, /usr and /var, so this machine does not change.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
packages=$(realpath "$1")

if [ $$ != 1 ]; then
  for scenario in fresh_deb tarball_over_single_user; do
    unshare --mount --net --pid --kill-child --mount-proc env -i PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin "$0" "$1" $scenario
  done
  exit
fi

mount -t tmpfs -o mode=755 tmpfs /run
cp "$packages"/antfarm_*.deb /run/antfarm.deb
tar --extract --directory /run --file "$packages"/antfarm-*.tar.gz
install -m 0755 "$here/../../machines/site/systemctl.sh" /run/systemctl
cp "$here/antfarm-0.1.0.service" /run/old.service
cd /run
for directory in etc usr var; do
  mkdir $directory.upper $directory.work
  mount -t overlay overlay -o "lowerdir=/$directory,upperdir=/run/$directory.upper,workdir=/run/$directory.work" /$directory
done
install systemctl /usr/local/bin/
ip link set lo up
trap '[ $? = 0 ] || tail -n 20 /var/log/antfarm-*.log >&2' EXIT
set -x

# What an operator copies to a host: private files that belong to root.
configure() (
  mkdir -p /etc/antfarm/{queen,forager}
  cd /etc/antfarm
  cat > queen.toml << 'END'
id = 1
cluster_id = "c"
data_dir = "/var/lib/antfarm/queen"
initial_members = [{ id = 1, http = "127.0.0.1:7101", raft = "127.0.0.1:7201" }]
END
  cat > forager.toml << 'END'
name = "f"
queens = ["http://127.0.0.1:7101"]
data_dir = "/var/lib/antfarm/forager"
tools.whoami.command = ["sh", "-c", 'echo "\"$(id -un)\""']
END
  touch {queen,forager}/key.pem
)

# runs_as GRAPH USER
runs_as() {
  antfarm tool apply --timeout 60s - <<< 'tools.whoami = {cost_class = "cpu", effects = "pure"}'
  antfarm submit --wait - <<< "{id: $1, nodes: {a: {tool: whoami}}}"
  [ "$(antfarm graph results "$1" a)" = "\"$2\"" ]
}

both() { for role in "${@:2}"; do systemctl "$1" "antfarm-$role"; done; }
reads() { setpriv --reuid="$1" --regid="$1" --init-groups test -r "$2"; }

are_separate() {
  local path
  for path in /etc/antfarm/ROLE/key.pem /var/lib/antfarm/ROLE; do
    reads antfarm-queen "${path/ROLE/queen}" && reads antfarm-forager "${path/ROLE/forager}" || return 1
    if reads antfarm-queen "${path/ROLE/forager}" || reads antfarm-forager "${path/ROLE/queen}"; then return 1; fi
  done
}

fresh_deb() {
  dpkg --install --no-triggers antfarm.deb
  (umask 077 && configure)
  touch /etc/unrelated
  ln -s /etc/unrelated /etc/antfarm/forager/symbolic
  ln /etc/unrelated /etc/antfarm/forager/hard
  both enable queen forager
  runs_as first antfarm-forager
  are_separate
  [ "$(stat -c %U /etc/unrelated)" = root ]
  [ "$(dpkg-deb --fsys-tarfile antfarm.deb | tar --list | grep -v '/$' | sort)" = "$(cd antfarm && find ./usr -type f | sort)" ]
  ls antfarm/usr/share/{man/man1/antfarm-submit.1.gz,bash-completion/completions/antfarm,doc/antfarm/THIRD-PARTY-LICENSES.gz}
  ls /usr/lib/systemd/system/antfarm-drill.{service,timer}
  [ ! -L /etc/systemd/system/timers.target.wants/antfarm-drill.timer ] # drills are opt-in

  both stop forager queen
  dpkg --purge --no-triggers antfarm
  [ ! -e /usr/bin/antfarm ]
  ls -d /var/lib/antfarm/queen/log /etc/antfarm/queen/key.pem
}

# The steps of "Move an existing installation" in docs/upgrades.md.
tarball_over_single_user() {
  useradd --system --no-create-home antfarm
  install antfarm/usr/bin/antfarm /usr/local/bin/
  for role in queen forager; do sed "s/ROLE/$role/g" old.service > /etc/systemd/system/antfarm-$role.service; done
  configure
  chmod 0600 /etc/antfarm/*/key.pem
  both enable queen forager
  runs_as before antfarm

  antfarm/install.sh
  both restart forager queen
  runs_as installed antfarm

  rm /usr/local/bin/antfarm /etc/systemd/system/antfarm-{queen,forager}.service
  hash -r
  antfarm/install.sh # an upgrade
  both restart forager queen
  runs_as packaged antfarm

  both stop forager queen
  rm /etc/systemd/system/antfarm-*.service.d/00-single-user.conf
  chown root:root /var/lib/antfarm && chmod 755 /var/lib/antfarm
  antfarm/install.sh
  both start queen forager
  runs_as separated antfarm-forager
  are_separate
  antfarm graph results before a
}

"$2"
