{{- /* Before an upgrade changes anything, the new images check the new files: the first queen's, and one per kind of forager. */}}
{{- if .Values.checkConfig }}
{{- $checks := list (dict
  "role" "queen" "suffix" "queen" "values" .Values.queens
  "config" (include "antfarm.queenConfig" (list . 0))
  "set" (printf "auth.bootstrap_token_sha256=%q" (sha256sum "any token"))) }}
{{- $seen := dict }}
{{- range $number := until (int .Values.foragers.replicas) }}
  {{- $forager := include "antfarm.foragerValues" (list $ $number) | fromJson }}
  {{- $kind := pick $forager "image" "config" "volumes" "volumeMounts" | toJson }}
  {{- if and $forager.enabled (not (hasKey $seen $kind)) }}
    {{- $_ := set $seen $kind true }}
    {{- $checks = append $checks (dict
      "role" "forager" "suffix" (printf "forager-%d" $number) "values" $forager
      "config" (include "antfarm.foragerConfig" (list $ $forager))
      "set" (printf "name=%s-forager-%d-0" $.Values.name $number)) }}
  {{- end }}
{{- end }}
{{- $labels := include "antfarm.labels" (list . "check") | fromYaml }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- range $checks }}
{{- $name := printf "%s-check-%s" $.Values.name .suffix }}
{{- /* What the daemon's image may need to start. Its affinity could keep this pod from being scheduled beside it. */}}
{{- $spec := pick .values.podSpec "nodeSelector" "tolerations" "imagePullSecrets" "serviceAccountName" "securityContext" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
  annotations: {{ merge (dict "helm.sh/hook-weight" "-2") $hook | toJson }}
data:
  {{ .role }}.toml: |
    {{- trim .config | nindent 4 }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
  annotations: {{ merge (dict "helm.sh/hook-weight" "-1") $hook | toJson }}
spec:
  {{- include "antfarm.podSpec" (list $ $spec) | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: check
      image: {{ .values.image | default $.Values.image | quote }}
      command: [antfarm, config, check]
      args: [{{ .role }}, /etc/antfarm/config/{{ .role }}.toml, {{ print "--set=" .set | quote }}]
      resources: {{ toJson $.Values.jobs.resources }}
      securityContext: {{ toJson $.Values.securityContext }}
      volumeMounts:
        - {name: config, mountPath: /etc/antfarm/config, readOnly: true}
        - {name: tls, mountPath: /etc/antfarm/tls, readOnly: true}
        {{- /* Further certificates can be in these kinds of volume. A claim may be attached to the running pod. */}}
        {{- $volumes := dict }}
        {{- range .values.volumes }}
          {{- if or .secret .configMap .projected .csi .hostPath }}{{ $_ := set $volumes .name . }}{{ end }}
        {{- end }}
        {{- range .values.volumeMounts }}
        {{- if and (hasKey $volumes .name) (not .subPathExpr) }}
        - {{ toJson . }}
        {{- end }}
        {{- end }}
  volumes:
    - {name: config, configMap: {name: {{ $name }}}}
    - {name: tls, secret: {secretName: {{ $.Values.name }}-{{ .suffix }}, defaultMode: 0440}}
    {{- range $volumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
{{- end }}
