# Run with: promtool test rules alerts.test.yml
rule_files: [alerts.yml]
tests:
  - name: an alarm fires once per cluster, and only as critical once it is critical
    interval: 1m
    input_series:
      - {series: 'antfarm_alarm{job="antfarm", instance="q1", name="quota"}', values: 1x20}
      - {series: 'antfarm_alarm{job="antfarm", instance="q2", name="quota"}', values: 1x20}
      - {series: 'antfarm_alarm{job="antfarm", instance="q1", name="low_disk"}', values: 0x20}
      - {series: 'antfarm_alarm_critical{job="antfarm", instance="q1", name="quota"}', values: 0x9 1x10}
    alert_rule_test:
      - alertname: AntfarmAlarm
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: antfarm, name: quota, severity: warning}
            exp_annotations:
              summary: The alarm quota is raised.
              runbook_url: docs/operations.md#quota
      - {alertname: AntfarmAlarmCritical, eval_time: 5m, exp_alerts: []}
      - {alertname: AntfarmAlarm, eval_time: 15m, exp_alerts: []}
      - alertname: AntfarmAlarmCritical
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: antfarm, name: quota, severity: critical}
            exp_annotations:
              summary: The alarm quota is critical.
              runbook_url: docs/operations.md#quota

  - name: a short store outage does not fire, and one that keeps delaying transfers is critical
    interval: 15s
    input_series:
      - {series: 'antfarm_alarm{job="antfarm", instance="q1", name="store_unreachable"}', values: 0 1x3 0x14 1x20}
      - {series: 'antfarm_alarm_critical{job="antfarm", instance="q1", name="store_unreachable"}', values: 0x19 1x20}
    alert_rule_test:
      - {alertname: AntfarmAlarm, eval_time: 1m, exp_alerts: []}
      - {alertname: AntfarmAlarm, eval_time: 9m, exp_alerts: []}
      - alertname: AntfarmAlarmCritical
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: antfarm, name: store_unreachable, severity: critical}
            exp_annotations:
              summary: The alarm store_unreachable is critical.
              runbook_url: docs/operations.md#store_unreachable

  - name: losing one queen is a warning, and losing all of them is critical
    interval: 1m
    input_series:
      - {series: 'up{job="antfarm", instance="q1"}', values: 1x4 0x15}
      - {series: 'up{job="antfarm", instance="q2"}', values: 1x9 0x10}
      - {series: 'antfarm_is_leader{job="antfarm", instance="q2"}', values: 1x9 stale}
    alert_rule_test:
      - {alertname: AntfarmQueenDown, eval_time: 4m, exp_alerts: []}
      - alertname: AntfarmQueenDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: antfarm, instance: q1, severity: warning}
            exp_annotations:
              summary: Prometheus cannot scrape q1.
              runbook_url: docs/operations.md#antfarmqueendown
      - {alertname: AntfarmNoLeader, eval_time: 8m, exp_alerts: []}
      - alertname: AntfarmNoLeader
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: antfarm, severity: critical}
            exp_annotations:
              summary: No reachable queen is the leader.
              runbook_url: docs/operations.md#antfarmnoleader

  - name: a rolling restart is not frequent elections
    interval: 1m
    input_series:
      - {series: 'antfarm_leader_changes_total{job="antfarm", instance="q1"}', values: 0 1 2 3x27 3+1x15}
    alert_rule_test:
      - {alertname: AntfarmFrequentElections, eval_time: 14m, exp_alerts: []}
      - alertname: AntfarmFrequentElections
        eval_time: 45m
        exp_alerts:
          - exp_labels: {job: antfarm, severity: warning}
            exp_annotations:
              summary: The leader changed more than 5 times in 15 minutes.
              runbook_url: docs/operations.md#antfarmfrequentelections

  - name: only lasting lag fires
    interval: 1m
    input_series:
      - {series: 'antfarm_replication_lag_entries{job="antfarm", instance="q1", member="2"}', values: 5000x2 0x6 5000x10}
    alert_rule_test:
      - {alertname: AntfarmReplicationLag, eval_time: 6m, exp_alerts: []}
      - alertname: AntfarmReplicationLag
        eval_time: 18m
        exp_alerts:
          - exp_labels: {job: antfarm, member: "2", severity: warning}
            exp_annotations:
              summary: Queen 2 is 5000 entries behind the leader.
              runbook_url: docs/operations.md#antfarmreplicationlag

  - name: only a shrinking disk fires
    interval: 1m
    input_series:
      - {series: 'antfarm_disk_free_bytes{job="antfarm", instance="q1"}', values: 20000-100x90}
      - {series: 'antfarm_disk_free_bytes{job="antfarm", instance="q2"}', values: 1000x90}
    alert_rule_test:
      - alertname: AntfarmDiskFilling
        eval_time: 80m
        exp_alerts:
          - exp_labels: {job: antfarm, instance: q1, severity: warning}
            exp_annotations:
              summary: The disk of q1 will be full within 4 hours.
              runbook_url: docs/operations.md#antfarmdiskfilling

  - name: a cluster without foragers fires only when there is work
    interval: 1m
    input_series:
      - {series: 'antfarm_ready_nodes{job="antfarm", instance="q1", class="cpu"}', values: 0x9 3x10}
      - {series: 'antfarm_foragers{job="antfarm", instance="q1", state="ready"}', values: 0x20}
      - {series: 'antfarm_foragers{job="antfarm", instance="q1", state="lost"}', values: 2x20}
    alert_rule_test:
      - {alertname: AntfarmNoForagers, eval_time: 9m, exp_alerts: []}
      - alertname: AntfarmNoForagers
        eval_time: 18m
        exp_alerts:
          - exp_labels: {job: antfarm, severity: critical}
            exp_annotations:
              summary: Work is ready, but no forager is.
              runbook_url: docs/operations.md#antfarmnoforagers

  - name: work that waits for an hour fires
    interval: 1m
    input_series:
      - {series: 'antfarm_oldest_ready_node_age_seconds{job="antfarm", instance="q1", class="io"}', values: 0+60x80}
    alert_rule_test:
      - {alertname: AntfarmWorkWaiting, eval_time: 55m, exp_alerts: []}
      - alertname: AntfarmWorkWaiting
        eval_time: 70m
        exp_alerts:
          - exp_labels: {job: antfarm, class: io, severity: warning}
            exp_annotations:
              summary: Ready io work has waited for more than an hour.
              runbook_url: docs/operations.md#antfarmworkwaiting

  - name: server errors fire, and client errors do not
    interval: 1m
    input_series:
      - {series: 'antfarm_http_errors_total{job="antfarm", instance="q1", status="404"}', values: 0+600x40}
      - {series: 'antfarm_http_errors_total{job="antfarm", instance="q1", status="503"}', values: 0x19 0+60x20}
    alert_rule_test:
      - {alertname: AntfarmHttpErrors, eval_time: 19m, exp_alerts: []}
      - alertname: AntfarmHttpErrors
        eval_time: 39m
        exp_alerts:
          - exp_labels: {job: antfarm, severity: warning}
            exp_annotations:
              summary: The queens keep returning server errors.
              runbook_url: docs/operations.md#antfarmhttperrors

  - name: a short-lived certificate fires only when it is due for renewal
    interval: 1m
    input_series:
      - {series: 'antfarm_certificate_expiry_seconds{job="antfarm", instance="q1", certificate="own"}', values: 86400x20}
      - {series: 'antfarm_certificate_expiry_seconds{job="antfarm", instance="q1", certificate="ca"}', values: 99999999x20}
      - {series: 'antfarm_alarm{job="antfarm", instance="q1", name="certificate_expiring"}', values: 0x9 1x10}
    alert_rule_test:
      - {alertname: AntfarmCertificateExpiring, eval_time: 9m, exp_alerts: []}
      - alertname: AntfarmCertificateExpiring
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: antfarm, instance: q1, certificate: own, severity: warning}
            exp_annotations:
              summary: The own certificate of q1 expires within a week.
              runbook_url: docs/operations.md#certificate_expiring

  - name: a failing schedule and a late one are named once per cluster
    interval: 1m
    input_series:
      - {series: 'antfarm_schedule_failures_in_a_row{job="antfarm", instance="q1", schedule="etl"}', values: 0 1x5 0x5}
      - {series: 'antfarm_schedule_failures_in_a_row{job="antfarm", instance="q2", schedule="etl"}', values: 0 1x5 0x5}
      - {series: 'antfarm_schedule_late{job="antfarm", instance="q1", schedule="etl"}', values: 0x12}
      - {series: 'antfarm_schedule_late{job="antfarm", instance="q1", schedule="mail"}', values: 1x12}
    alert_rule_test:
      - alertname: AntfarmScheduleFailing
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: antfarm, schedule: etl, severity: warning}
            exp_annotations:
              summary: The schedule etl is failing.
              runbook_url: docs/operations.md#antfarmschedulefailing
      - {alertname: AntfarmScheduleFailing, eval_time: 10m, exp_alerts: []}
      - alertname: AntfarmScheduleLate
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: antfarm, schedule: mail, severity: warning}
            exp_annotations:
              summary: The schedule mail is late.
              runbook_url: docs/operations.md#antfarmschedulelate
