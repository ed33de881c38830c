# Prometheus alert rules. Each cluster is one job whose name starts with "antfarm".
# To make the links clickable, replace "docs/" with the URL of your copy of the documentation.
groups:
  - name: antfarm
    rules:
      - alert: AntfarmAlarmCritical
        expr: max by (job, name) (antfarm_alarm_critical) == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "The alarm {{ $labels.name }} is critical."
          runbook_url: "docs/operations.md#{{ $labels.name }}"

      - alert: AntfarmAlarm
        expr: max by (job, name) (antfarm_alarm) == 1 unless on (job, name) antfarm_alarm_critical == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The alarm {{ $labels.name }} is raised."
          runbook_url: "docs/operations.md#{{ $labels.name }}"

      - alert: AntfarmNoLeader
        expr: count by (job) (up{job=~"antfarm.*"}) unless on (job) antfarm_is_leader == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No reachable queen is the leader."
          runbook_url: "docs/operations.md#antfarmnoleader"

      - alert: AntfarmQueenDown
        expr: up{job=~"antfarm.*"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          runbook_url: "docs/operations.md#antfarmqueendown"

      - alert: AntfarmFrequentElections
        expr: sum by (job) (increase(antfarm_leader_changes_total[15m])) > 5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The leader changed more than 5 times in 15 minutes."
          runbook_url: "docs/operations.md#antfarmfrequentelections"

      - alert: AntfarmReplicationLag
        expr: max by (job, member) (antfarm_replication_lag_entries) > 1000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Queen {{ $labels.member }} is {{ $value }} entries behind the leader."
          runbook_url: "docs/operations.md#antfarmreplicationlag"

      - alert: AntfarmDiskFilling
        expr: predict_linear(antfarm_disk_free_bytes[1h], 4 * 3600) < 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within 4 hours."
          runbook_url: "docs/operations.md#antfarmdiskfilling"

      - alert: AntfarmNoForagers
        expr: sum by (job) (antfarm_ready_nodes) > 0 and on (job) max by (job) (antfarm_foragers{state="ready"}) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Work is ready, but no forager is."
          runbook_url: "docs/operations.md#antfarmnoforagers"

      - alert: AntfarmWorkWaiting
        expr: max by (job, class) (antfarm_oldest_ready_node_age_seconds) > 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Ready {{ $labels.class }} work has waited for more than an hour."
          runbook_url: "docs/operations.md#antfarmworkwaiting"

      - alert: AntfarmScheduleFailing
        expr: max by (job, schedule) (antfarm_schedule_failures_in_a_row) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The schedule {{ $labels.schedule }} is failing."
          runbook_url: "docs/operations.md#antfarmschedulefailing"

      - alert: AntfarmScheduleLate
        expr: max by (job, schedule) (antfarm_schedule_late) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The schedule {{ $labels.schedule }} is late."
          runbook_url: "docs/operations.md#antfarmschedulelate"

      - alert: AntfarmHttpErrors
        expr: sum by (job) (rate(antfarm_http_errors_total{status=~"5.."}[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The queens keep returning server errors."
          runbook_url: "docs/operations.md#antfarmhttperrors"

      - alert: AntfarmCertificateExpiring
        expr: antfarm_certificate_expiry_seconds - time() < 7 * 86400 and on (job) antfarm_alarm{name="certificate_expiring"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within a week."
          runbook_url: "docs/operations.md#certificate_expiring"
