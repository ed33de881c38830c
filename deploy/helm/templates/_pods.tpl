{{/* What the pods share. Templates with several arguments take a list that starts with the root. */}}

{{/* The labels of a component. Selectors use them too, so they never change. */}}
{{- define "antfarm.labels" -}}
app.kubernetes.io/name: antfarm
app.kubernetes.io/instance: {{ (first .).Values.name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* The fields of every pod, with a component's `podSpec`. Without an API token, no program can ask for a Secret. */}}
{{- define "antfarm.podSpec" -}}
{{- $values := (first .).Values }}
{{- $spec := dict
  "automountServiceAccountToken" false
  "enableServiceLinks" false
  "imagePullSecrets" $values.imagePullSecrets
  "securityContext" (deepCopy $values.podSecurityContext) }}
{{- mergeOverwrite $spec (last .) | toYaml }}
{{- end }}

{{/* A daemon's `volumes` and `mounts`. A mount with `subPath` would miss a renewed Secret. */}}
{{- define "antfarm.volumes" -}}
{{- $root := first . }}{{ $name := index . 1 }}{{ $sections := last . -}}
volumes:
  - {name: config, configMap: {name: {{ $name }}}}
  - {name: tls, secret: {secretName: {{ $name }}, defaultMode: 0440}}
  - {name: tmp, emptyDir: {}}
  {{- range $sections }}
  {{- $store := get $root.Values . }}
  {{- if $store.claim }}
  - {name: {{ . }}, persistentVolumeClaim: {claimName: {{ quote $store.claim }}}}
  {{- else if $store.credentialsSecret }}
  - {name: {{ . }}, secret: {secretName: {{ quote $store.credentialsSecret }}, defaultMode: 0440}}
  {{- end }}
  {{- end }}
mounts:
  - {name: config, mountPath: /etc/antfarm/config, readOnly: true}
  - {name: tls, mountPath: /etc/antfarm/tls, readOnly: true}
  - {name: tmp, mountPath: /tmp}
  - {name: data, mountPath: /var/lib/antfarm}
  {{- range $sections }}
  {{- $store := get $root.Values . }}
  {{- if $store.claim }}
  - {name: {{ . }}, mountPath: {{ trimPrefix "file://" $store.url | quote }}}
  {{- else if $store.credentialsSecret }}
  - {name: {{ . }}, mountPath: /etc/antfarm/{{ . }}, readOnly: true}
  {{- end }}
  {{- end }}
{{- end }}

{{/* Fails unless a key's value is a size. Kubernetes would read 500m as half a byte. */}}
{{- define "antfarm.checkSize" -}}
{{- if not (regexMatch `^([1-9][0-9]*(\.[0-9]+)?|0\.[0-9]*[1-9][0-9]*)[MGTP]i?$` (last .)) }}
  {{- fail (printf "%s is %q; write a number with a unit of Kubernetes, such as 10Gi or 10G" (first .) (last .)) }}
{{- end }}
{{- end }}

{{/* The size of /dev/shm, from a forager's values. A forager does not watch the files there, so under a memory limit
the default is half of its reserve, which keeps a full /dev/shm from killing the container. */}}
{{- define "antfarm.sharedMemory" -}}
{{- $limit := (.resources | default dict).limits | default dict | dig "memory" "" | toString }}
{{- if .sharedMemory }}
  {{- include "antfarm.checkSize" (list "sharedMemory" .sharedMemory) }}
  {{- .sharedMemory }}
{{- else if $limit }}
  {{- $unit := regexFind "([kMGT]|[KMGT]i)$" $limit }}
  {{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 }}
  {{- divf (mulf (trimSuffix $unit $limit) (get $units $unit)) 0x1p20 20 | int | max 64 | min 2048 }}Mi
{{- else -}}
  1Gi
{{- end }}
{{- end }}

{{- define "antfarm.claim" -}}
{{- include "antfarm.checkSize" (list "storage.size" .size) -}}
- metadata: {name: data}
  spec:
    accessModes: [ReadWriteOnce]
    resources: {requests: {storage: {{ quote .size }}}}
    {{- with .className }}
    storageClassName: {{ quote . }}
    {{- end }}
{{- end }}

{{/* The spec of a pod that runs the client with a list of arguments. */}}
{{- define "antfarm.clientPod" -}}
{{- $root := first . }}{{ $values := $root.Values -}}
{{ include "antfarm.podSpec" (list $root $values.jobs.podSpec) }}
restartPolicy: Never
containers:
  - name: client
    image: {{ quote $values.image }}
    command: [antfarm]
    args: {{ last . | toJson }}
    env:
      - {name: ANTFARM_SERVER, value: {{ include "antfarm.servers" $root | quote }}}
      - {name: ANTFARM_CA, value: /etc/antfarm/tls/ca.pem}
      - name: ANTFARM_TOKEN
        valueFrom:
          secretKeyRef: {name: {{ $values.tokenSecret | default (print $values.name "-token") | quote }}, key: token}
    resources: {{ toJson $values.jobs.resources }}
    securityContext: {{ toJson $values.securityContext }}
    volumeMounts:
      - {name: tls, mountPath: /etc/antfarm/tls, readOnly: true}
      - {name: tmp, mountPath: /tmp}
volumes:
  - {name: tls, secret: {secretName: {{ $values.name }}-ca}}
  - {name: tmp, emptyDir: {}}
{{- end }}
