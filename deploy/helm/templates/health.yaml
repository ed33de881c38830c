# A rolling update ignores the disruption budget: it stops the last queen even while the first is down.
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Values.name }}-health
  labels: {{- include "antfarm.labels" (list . "health") | nindent 4 }}
  annotations:
    helm.sh/hook: test{{ if .Values.checkBeforeUpgrade }},pre-upgrade{{ end }}
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "antfarm.clientPod" (list . (list "cluster" "status" "--all")) | nindent 2 }}
