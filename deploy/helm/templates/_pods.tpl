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

{{- define "antfarm.claim" -}}
{{- if not (regexMatch `^([1-9][0-9]*(\.[0-9]+)?|0\.[0-9]*[1-9][0-9]*)[MGTP]i?$` .size) }}
  {{- fail (printf "storage.size is %q; write a number with a unit of Kubernetes, such as 10Gi or 10G" .size) }}
{{- end -}}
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
