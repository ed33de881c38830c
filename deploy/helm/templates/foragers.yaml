{{- /* The pods of one StatefulSet all mount the same Secrets, so each forager has a StatefulSet of its own. */}}
{{- range $number := until (int .Values.foragers.replicas) }}
{{- $forager := include "antfarm.foragerValues" (list $ $number) | fromJson }}
{{- if $forager.enabled }}
{{- $name := printf "%s-forager-%d" $.Values.name $number }}
{{- $labels := set (include "antfarm.labels" (list $ "forager") | fromYaml) "antfarm/forager" (toString $number) }}
{{- $config := include "antfarm.foragerConfig" (list $ $forager) | trim }}
{{- $files := include "antfarm.volumes" (list $ $name (list "store")) | fromYaml }}
{{- $ownsSharedMemory := dig "hostIPC" false ($forager.podSpec | default dict) }}
{{- range $forager.volumeMounts }}
  {{- if eq (clean .mountPath) "/dev/shm" }}{{ $ownsSharedMemory = true }}{{ end }}
{{- end }}
{{- if not $ownsSharedMemory }}
  {{- $memory := dict "medium" "Memory" "sizeLimit" (include "antfarm.sharedMemory" $forager) }}
  {{- $_ := set $files "volumes" (append $files.volumes (dict "name" "antfarm-shm" "emptyDir" $memory)) }}
  {{- $_ := set $files "mounts" (append $files.mounts (dict "name" "antfarm-shm" "mountPath" "/dev/shm")) }}
{{- else if $forager.sharedMemory }}
  {{- fail "foragers.sharedMemory has no effect with hostIPC, or with /dev/shm in foragers.volumeMounts" }}
{{- end }}
{{- if $forager.secrets }}
  {{- if not $forager.config.allow_shell }}{{ fail "foragers.secrets needs foragers.config.allow_shell=true" }}{{ end }}
  {{- $sources := list }}
  {{- range $variable, $secret := $forager.secrets }}
    {{- $sources = append $sources (dict "secret" (dict "name" $secret.name "items" (list (dict "key" $secret.key "path" $variable)))) }}
  {{- end }}
  {{- $_ := set $files "volumes" (append $files.volumes (dict "name" "secrets" "projected" (dict "defaultMode" 0440 "sources" $sources))) }}
  {{- $_ := set $files "mounts" (append $files.mounts (dict "name" "secrets" "mountPath" "/etc/antfarm/secrets" "readOnly" true)) }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
data:
  forager.toml: |
    {{- $config | nindent 4 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  serviceName: {{ $name }} # a required field, although nothing connects to a forager
  replicas: 1 # a second pod would exit, because the certificate names the first
  podManagementPolicy: Parallel # lets an update replace a pod that keeps failing
  updateStrategy: {type: {{ $forager.updateStrategy }}}
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ toJson $labels }}
      annotations: {{- merge (dict "checksum/config" (sha256sum $config)) $forager.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "antfarm.podSpec" (list $ $forager.podSpec) | nindent 6 }}
      terminationGracePeriodSeconds: {{ int $forager.terminationGracePeriodSeconds }}
      containers:
        - name: forager
          image: {{ $forager.image | default $.Values.image | quote }}
          command: [antfarm, forager, run]
          args:
            - --config=/etc/antfarm/config/forager.toml
            - --set=name=$(POD_NAME)
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- range $forager.env }}
            - {{ toJson . }}
            {{- end }}
          resources: {{ toJson $forager.resources }}
          securityContext: {{ toJson $.Values.securityContext }}
          volumeMounts: {{- concat $files.mounts $forager.volumeMounts | toYaml | nindent 12 }}
      volumes: {{- concat $files.volumes $forager.volumes | toYaml | nindent 8 }}
  volumeClaimTemplates: {{- include "antfarm.claim" $forager.storage | nindent 4 }}
{{- end }}
{{- end }}
