# shellcheck shell=bash
# With the recipe of docs/containment.md, a container ends with its attempt, at its memory limit and with the lease.

check() {
  install_package current
  configure --queen 127.0.0.1
  grep -q antfarm-forager /etc/subuid || recipe '^usermod' | bash -e
  recipe '^# .*antfarm-podman' > /etc/systemd/system/antfarm-podman.service
  recipe '^.tools.boxed' >> /etc/antfarm/forager.toml
  systemctl --quiet enable antfarm-podman
  systemctl start antfarm-queen antfarm-forager
  import_image
  client --quiet tool apply - <<< 'tools.boxed = {cost_class = "cpu", effects = "guarded", retries = 0}' > /dev/null

  boxed leased 701
  await is_sleeping 701
  boxed cancelled 702 'resources: {memory: 256MiB}'
  await is_sleeping 702
  grep -q attempt- "/proc/$(is_sleeping 702)/cgroup"
  client --quiet graph cancel cancelled > /dev/null
  await not is_sleeping 702

  boxed hog 1 'resources: {memory: 128MiB}'
  not timeout 120 antfarm --quiet graph wait hog > /dev/null 2>&1
  client node show hog/a | grep 'limit of 128MiB'
  boxed finished 0 'resources: {cpus: 1}'
  timeout 120 antfarm --quiet graph wait finished > /dev/null

  systemctl reload antfarm-forager
  is_sleeping 701 > /dev/null
  signal forager STOP
  outlast_lease
  not is_sleeping 701
  client --quiet graph cancel leased > /dev/null
  signal forager CONT
  recipe '^podman ps' > /srv/prune
  as_forager sh -e /srv/prune > /dev/null
  same "$(as_forager podman ps --all --quiet)" ''
}

# Prints a code block of the manual, from the line that matches.
recipe() { sed -n "/$1/,/^\`\`\`/p" /usr/share/doc/antfarm/docs/containment.md | sed '$d'; }

as_forager() { runuser -u antfarm-forager -- env -C / HOME=/var/lib/antfarm/podman XDG_RUNTIME_DIR=/run/antfarm-podman "$@"; }
boxed() { client --quiet submit - <<< "{id: $1, nodes: {a: {tool: boxed, args: $2, ${3:-}}}}" > /dev/null; }
is_sleeping() { pgrep --full --exact "sleep $1"; }

# The guest reaches no registry. The image's program ignores SIGTERM, and runs as a user other than the forager's.
import_image() {
  local programs=(/bin/{sh,sleep,tail}) libraries
  mapfile -t libraries < <(ldd "${programs[@]}" | grep -o '/lib[^ ]*' | sort -u)
  rm -rf image && mkdir image
  cp --parents --dereference "${programs[@]}" "${libraries[@]}" image
  install /dev/stdin image/job << 'END'
#!/bin/sh
trap '' TERM
read -r job
case $job in
  0) test "$ANTFARM_CPUS $OMP_NUM_THREADS" = '1 1' ;;
  1) tail /dev/zero ;;
  *) sleep "$job" ;;
esac
END
  tar --create --directory image --file /srv/image.tar .
  as_forager podman import --quiet --change 'CMD ["/job"]' --change 'USER 1000' /srv/image.tar localhost/job > /dev/null
}
