{{- if .Values.monitoring.enabled }}
{{- $labels := mergeOverwrite (include "antfarm.labels" (list . "monitoring") | fromYaml) .Values.monitoring.labels -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ quote .Values.name }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {{- include "antfarm.labels" (list . "queen") | nindent 6 }}
  podMetricsEndpoints:
    - port: https
      scheme: https
      interval: 15s
      tlsConfig:
        serverName: {{ .Values.name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
        ca: {secret: {name: {{ .Values.name }}-ca, key: ca.pem}}
      authorization:
        credentials:
          name: {{ required "set monitoring.tokenSecret to a Secret with a `read` token" .Values.monitoring.tokenSecret | quote }}
          key: token
      relabelings: # the rules need one job per cluster, and an instance that outlives a pod's address
        - {targetLabel: job, replacement: antfarm/{{ .Release.Namespace }}/{{ .Values.name }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote .Values.name }}
  labels: {{ toJson $labels }}
spec:
  {{- .Files.Get "alerts.yml" | required "alerts.yml is missing; copy the chart with `cp -rL`" | nindent 2 }}
    - name: antfarm-pods
      rules:
        - alert: AntfarmQueensGone # without a pod there is no target, so `up` is absent instead of 0
          expr: absent(up{job="antfarm/{{ .Release.Namespace }}/{{ .Values.name }}"})
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: "No queen's pod is running."
            runbook_url: "docs/operations.md#antfarmqueensgone"
{{- end }}
