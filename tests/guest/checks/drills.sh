# shellcheck shell=bash
# The timer runs the drills against three hardened queens. An unoptimized binary is too slow for this.

check() {
  install_package current
  has drill.timer UnitFileState disabled
  configure --queen 127.0.0.{1,2,3} --allow-drills --store file:///srv/store
  share_store
  install -D -m 644 -t /etc/systemd/system/antfarm-queen.service.d /etc/antfarm/store.conf
  start_three_queens

  # "Unattended drills" in docs/drills.md.
  install -m 0644 "$ANTFARM_CA" /etc/antfarm/drill-ca.pem
  install -m 0600 /dev/stdin /etc/antfarm/drill.env << END
ANTFARM_SERVER=$ANTFARM_SERVER
ANTFARM_CA=/etc/antfarm/drill-ca.pem
ANTFARM_TOKEN=$(client --quiet token create drills --role operate)
END
  systemctl --quiet enable --now antfarm-drill.timer
  [[ $(property drill.timer NextElapseUSecRealtime) = Tue*' 10:'* ]]
  printf '%s\n' '[Timer]' OnCalendar= OnActiveSec=1 AccuracySec=1 RandomizedDelaySec=0 |
    install -D -m 0644 /dev/stdin /etc/systemd/system/antfarm-drill.timer.d/now.conf
  systemctl daemon-reload
  await has drill ActiveState activating
  systemctl stop antfarm-drill.timer
  systemctl start antfarm-drill # waits for the timer's run
  grep -q kill-leader /var/lib/antfarm-drill/report.html

  await has_backup /srv/store
  echo 'DRILL_ARGS=restore' >> /etc/antfarm/drill.env
  systemctl start antfarm-drill
  grep -q restore /var/lib/antfarm-drill/report.html

  # A stop in the middle of a fault heals the cluster and leaves no canary, so the next drill is not refused.
  echo 'DRILL_ARGS=pause-leader --trials 50' >> /etc/antfarm/drill.env
  systemctl start --no-block antfarm-drill
  await pgrep --runstates T --uid antfarm-queen
  systemctl stop antfarm-drill
  not has drill Result timeout 2> /dev/null
  await client drill run --all --dry-run
}
