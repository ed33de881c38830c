# shellcheck shell=bash
# Daemons keep restarting while the clock is wrong, but not with an invalid configuration.

check() {
  install_package current
  configure --queen 127.0.0.1
  # Fast restarts would reach systemd's default limit of five starts.
  for role in queen forager; do drop_in $role RestartSec=100ms; done
  date --set '-1 day' > /dev/null
  not systemctl start antfarm-queen antfarm-forager 2> /dev/null
  for role in queen forager; do
    await has_restarted $role 6
    logged $role 'check the clock' --priority err
  done
  date --set '+1 day' > /dev/null
  await has queen SubState running
  await has forager SubState running
  runs true

  for role in forager queen; do
    sed -i '1i typo = 1' /etc/antfarm/$role.toml
    not systemctl restart antfarm-$role 2> /dev/null
    has $role ActiveState failed
    has $role ExecMainStatus 2
  done
}
