{{- /* The rules that values.schema.json cannot express. This file renders nothing. */}}
{{- with .Values }}
{{- $_ := required "set `image` to your build of deploy/Dockerfile" .image }}
{{- $_ := required "pass the values.json from `antfarm cluster init --kubernetes` with --values" .namespace }}
{{- if and .namespace (ne .namespace $.Release.Namespace) }}
  {{- fail (printf "the certificates are not valid in the namespace %s; pass --namespace %s" $.Release.Namespace .namespace) }}
{{- end }}
{{- range $key, $issued := .issuedFor }}
  {{- if ne (get $.Values $key) $issued }}
    {{- fail (printf "the certificates need %s=%s; for another value, run `antfarm cluster init` with --%s" $key $issued (kebabcase $key)) }}
  {{- end }}
{{- end }}
{{- if gt (int .foragers.replicas) (int .foragers.certificates) }}
  {{- fail (printf "only %v foragers have certificates; run `antfarm pki issue --dir DIR --max-foragers %v`, and apply secrets.json" .foragers.certificates .foragers.replicas) }}
{{- end }}
{{- if gt (int .queens.replicas) (int .queens.certificates) }}
  {{- fail (printf "only %v queens have certificates; run `antfarm pki issue --dir DIR --queen-pods %v`, and apply secrets.json" .queens.certificates .queens.replicas) }}
{{- end }}
{{- if lt (int .queens.replicas) (int .queens.founders) }}
  {{- fail (printf "queens.replicas must be at least %v, the --queen-pods of `antfarm cluster init`" .queens.founders) }}
{{- end }}
{{- if and (eq (int .queens.founders) 1) (gt (int .queens.replicas) 1) }}
  {{- fail "a single founder would start a new cluster after losing its volume; restore a backup into a cluster of three" }}
{{- end }}
{{- if eq (int .ports.http) (int .ports.raft) }}
  {{- fail "ports.http and ports.raft must differ" }}
{{- end }}
{{- range $section, $store := pick . "store" "backup" }}
  {{- if eq (hasPrefix "file://" $store.url) (empty $store.claim) }}
    {{- fail (printf "%s.claim and a file:// URL in %s.url need each other" $section $section) }}
  {{- end }}
{{- end }}
{{- if and .drills.schedule (has "--all" .drills.args) (not (dig "drills" "enabled" false .queens.config)) }}
  {{- fail "the drills of --all need queens.config.drills.enabled=true" }}
{{- end }}
{{- end }}
