{{- $queens := .Values.queens }}
{{- $name := print .Values.name "-queen" }}
{{- $labels := include "antfarm.labels" (list . "queen") | fromYaml }}
{{- $selector := dict "matchLabels" $labels }}
{{- $files := include "antfarm.volumes" (list . $name (list "store" "backup")) | fromYaml }}
{{- $node := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
{{- $zone := dict "topologyKey" "topology.kubernetes.io/zone" "labelSelector" $selector }}
{{- $apart := dict "preferredDuringSchedulingIgnoredDuringExecution"
  (list (dict "weight" 100 "podAffinityTerm" $node) (dict "weight" 100 "podAffinityTerm" $zone)) }}
{{- if eq $queens.antiAffinity "required" }}
  {{- $_ := set $apart "requiredDuringSchedulingIgnoredDuringExecution" (list $node) }}
{{- end }}
{{- $spec := mergeOverwrite (dict "affinity" (dict "podAntiAffinity" $apart)) $queens.podSpec -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
data:
  {{- range until (int $queens.replicas) }}
  {{ $name }}-{{ . }}.toml: |
    {{- include "antfarm.queenConfig" (list $ .) | trim | nindent 4 }}
  {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  serviceName: {{ .Values.name }}-queens
  replicas: {{ $queens.replicas }}
  podManagementPolicy: Parallel # no queen is ready before the others have started
  selector: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ toJson $labels }}
      annotations:
        {{- $checksum := include "antfarm.queenConfig" (list . 0) | sha256sum }}
        {{- merge (dict "checksum/config" $checksum) $queens.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "antfarm.podSpec" (list . $spec) | nindent 6 }}
      terminationGracePeriodSeconds: {{ ternary 1 $queens.terminationGracePeriodSeconds $queens.maintenance }}
      containers:
        - name: queen
          image: {{ quote .Values.image }}
          {{- if $queens.maintenance }}
          command: [sleep, infinity]
          {{- else }}
          command: [antfarm, queen, run]
          args:
            - --config=$(QUEEN_CONFIG)
            - --set=auth.bootstrap_token_sha256="$(BOOTSTRAP_TOKEN_SHA256)"
          startupProbe: # allows 15 minutes to load a large state
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 450
          livenessProbe: # independent of the quorum, which a restart would not bring back
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            initialDelaySeconds: {{ $queens.readyAfterSeconds }}
            periodSeconds: 2
            timeoutSeconds: 3
            successThreshold: 2
          {{- end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: QUEEN_CONFIG, value: /etc/antfarm/config/$(POD_NAME).toml}
            - name: BOOTSTRAP_TOKEN_SHA256
              valueFrom: {secretKeyRef: {name: {{ $name }}, key: bootstrap-token-sha256}}
            {{- range $queens.env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: https, containerPort: {{ .Values.ports.http }}}
            - {name: raft, containerPort: {{ .Values.ports.raft }}}
          resources: {{ toJson $queens.resources }}
          securityContext: {{ toJson .Values.securityContext }}
          volumeMounts: {{- concat $files.mounts $queens.volumeMounts | toYaml | nindent 12 }}
      volumes: {{- concat $files.volumes $queens.volumes | toYaml | nindent 8 }}
  volumeClaimTemplates: {{- include "antfarm.claim" $queens.storage | nindent 4 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  maxUnavailable: 1
  selector: {{ toJson $selector }}
