# shellcheck shell=bash
# A guarded program survives SIGHUP in a container, and a user without an account gets a home.

check() {
  install_package current
  configure --queen 127.0.0.1
  systemctl start antfarm-queen
  build_image
  chown -R 4711 colony/worker
  docker run --detach --name forager --user 4711:4711 --cap-drop ALL --security-opt no-new-privileges --network host \
    --volume "$PWD/colony/worker:/etc/antfarm:ro" --volume /srv/jobs:/srv/jobs \
    antfarm forager run --config /etc/antfarm/forager.toml > /dev/null
  hold contained
  runs 'touch ~/file; test ~ = /var/lib/antfarm/forager/home'
  docker kill --signal HUP forager > /dev/null
  await has_started 2
  outlast_lease

  sed -i '1i slotz = 4' colony/worker/forager.toml
  not docker exec forager antfarm forager reload --pid 1 --or-hangup 2> /dev/null
  sed -i 1d colony/worker/forager.toml
  docker exec forager antfarm forager reload --pid 1 --or-hangup > /dev/null
  await has_started 3

  docker kill --signal TERM forager > /dev/null
  succeeds_once contained
  same "$(docker wait forager)" 0
}

has_started() { same "$(docker logs forager 2>&1 | grep -c 'forager started')" "$1"; }

# Builds the Dockerfile's last stage. The guest reaches no registry, so its own files replace the two other images.
build_image() {
  local programs=(/bin/{sh,sleep,touch,install} /usr/sbin/useradd) libraries
  mapfile -t libraries < <(ldd "${programs[@]}" /usr/bin/antfarm | grep -o '/lib[^ ]*' | sort -u)
  rm -rf image
  mkdir -p image/{base/etc,build/packages/antfarm,build/etc/ssl/certs}
  cp --parents --dereference "${programs[@]}" "${libraries[@]}" /etc/{passwd,group} image/base
  cp --parents --recursive /usr/bin/antfarm /usr/share/doc/antfarm image/build/packages/antfarm
  cp colony/ca.pem image/build/etc/ssl/certs/ca-certificates.crt
  sed -n '/^FROM debian/,$p' Dockerfile | sed 's|^FROM .*|FROM scratch\nCOPY base /|; s|--from=build |build|' > image/Dockerfile
  docker build --quiet --network none --tag antfarm image > /dev/null
}
