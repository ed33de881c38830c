{{- if .Values.drills.schedule }}
{{- $labels := include "antfarm.labels" (list . "drill") -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Values.name }}-drill
  labels: {{- $labels | nindent 4 }}
spec:
  schedule: {{ quote .Values.drills.schedule }}
  suspend: {{ .Values.drills.suspend }}
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 1800 # a missed drill must not run at an unexpected time
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 3600
      template:
        metadata:
          labels: {{- $labels | nindent 12 }}
        spec:
          terminationGracePeriodSeconds: 120 # to heal the cluster
          {{- include "antfarm.clientPod" (list . (concat (list "drill" "run" "--yes") .Values.drills.args)) | nindent 10 }}
{{- end }}
