{{- $labels := include "antfarm.labels" (list . "queen") -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Values.name }}-queens
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # a queen becomes ready only after the others have reached it
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: https, port: {{ .Values.ports.http }}}
    - {name: raft, port: {{ .Values.ports.raft }}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Values.name }}
  labels: {{- $labels | nindent 4 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: https, port: {{ .Values.ports.http }}, appProtocol: https}
