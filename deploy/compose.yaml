# Three queens and two foragers on one machine, with TLS and tokens. See docs/install.md for the commands.
name: antfarm

x-common: &common
  image: antfarm
  pull_policy: never
  user: ${ANTFARM_USER:?set it to the UID:GID that owns the directory cluster}
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-queen: &queen
  <<: *common
  command: [queen, run, --config, /etc/antfarm/queen.toml]
  restart: unless-stopped
  stop_grace_period: 15s

x-forager: &forager
  <<: *common
  command: [forager, run, --config, /etc/antfarm/forager.toml]
  restart: unless-stopped
  stop_grace_period: 15m # to drain
  depends_on: [queen-1, queen-2, queen-3] # so that they stop after the foragers

services:
  queen-1:
    <<: *queen
    hostname: queen-1
    volumes: ["./cluster/queen-1:/etc/antfarm:ro", "queen-1:/var/lib/antfarm", "store:/srv/antfarm"]
  queen-2:
    <<: *queen
    hostname: queen-2
    volumes: ["./cluster/queen-2:/etc/antfarm:ro", "queen-2:/var/lib/antfarm", "store:/srv/antfarm"]
  queen-3:
    <<: *queen
    hostname: queen-3
    volumes: ["./cluster/queen-3:/etc/antfarm:ro", "queen-3:/var/lib/antfarm", "store:/srv/antfarm"]
  forager-1:
    <<: *forager
    hostname: forager-1
    volumes: ["./cluster/forager-1:/etc/antfarm:ro", "forager-1:/var/lib/antfarm", "store:/srv/antfarm"]
  forager-2:
    <<: *forager
    hostname: forager-2
    volumes: ["./cluster/forager-2:/etc/antfarm:ro", "forager-2:/var/lib/antfarm", "store:/srv/antfarm"]

  # The client: docker compose run --rm antfarm cluster status
  antfarm:
    <<: *common
    profiles: [client]
    entrypoint: [sh, -c, '. /cluster/client.env && ANTFARM_CA=/cluster/ca.pem exec antfarm "$$@"', antfarm]
    volumes: ["./cluster:/cluster:ro"]

volumes:
  queen-1:
  queen-2:
  queen-3:
  forager-1:
  forager-2:
  store: # for `cluster init --store file:///srv/antfarm/store`
