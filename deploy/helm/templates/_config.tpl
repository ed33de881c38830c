{{/* The daemons' configuration files. Templates with several arguments take a list that starts with the root. */}}

{{/* The DNS name of the queen with an ordinal. */}}
{{- define "antfarm.queenHost" -}}
{{- $root := first . -}}
{{ $root.Values.name }}-queen-{{ last . }}.{{ $root.Values.name }}-queens.{{ $root.Release.Namespace }}.svc.{{ $root.Values.clusterDomain }}
{{- end }}

{{/* The founders' URLs, with commas. Their users discover the other queens. */}}
{{- define "antfarm.servers" -}}
{{- range until (int .Values.queens.founders) -}}
{{ if . }},{{ end }}https://{{ include "antfarm.queenHost" (list $ .) }}:{{ $.Values.ports.http }}
{{- end }}
{{- end }}

{{/* The file of the queen with an ordinal. */}}
{{- define "antfarm.queenConfig" -}}
{{- $root := first . }}{{ $ordinal := last . }}{{ $values := $root.Values }}
{{- $members := list }}{{ $join := list }}
{{- range until (int $values.queens.replicas) }}
  {{- $host := include "antfarm.queenHost" (list $root .) }}
  {{- $raft := printf "%s:%v" $host $values.ports.raft }}
  {{- $members = append $members (dict "id" (add1 .) "http" (printf "%s:%v" $host $values.ports.http) "raft" $raft) }}
  {{- if ne . $ordinal }}{{ $join = append $join $raft }}{{ end }}
{{- end }}
{{- $own := index $members $ordinal }}
{{- $files := printf "/etc/antfarm/tls/%s-queen-%d" $values.name $ordinal }}
{{- $config := dict
  "id" $own.id
  "cluster_id" $values.name
  "data_dir" "/var/lib/antfarm/queen"
  "http" (printf "%s:%v" $values.queens.listenAddress $values.ports.http)
  "raft" (dict "address" (printf "%s:%v" $values.queens.listenAddress $values.ports.raft))
  "tls" (dict "ca" "/etc/antfarm/tls/ca.pem" "cert" (print $files ".cert.pem") "key" (print $files ".key.pem"))
  "auth" (dict "enabled" true)
  "repair" (dict "enabled" true) }}
{{- if lt $ordinal (int $values.queens.founders) }}
  {{- $_ := set $config "initial_members" (slice $members 0 (int $values.queens.founders)) }}
{{- else }}
  {{- $_ := merge $config (dict "join" $join "advertise_http" $own.http "advertise_raft" $own.raft) }}
{{- end }}
{{- range list "store" "backup" }}
  {{- $_ := merge $config (include "antfarm.storeConfig" (list $root .) | fromJson) }}
{{- end }}
{{- if or $values.store.url $values.backup.url }}{{ $_ := merge $config (dict "backup" (dict "every" "1h")) }}{{ end }}
{{- include "antfarm.toml" (mergeOverwrite $config $values.queens.config) }}
{{- end }}

{{/* The values of the forager with a number, as JSON. */}}
{{- define "antfarm.foragerValues" -}}
{{- $all := (first .).Values.foragers }}
{{- mergeOverwrite (omit $all "overrides" | deepCopy) (dig (last . | toString) dict $all.overrides) | toJson }}
{{- end }}

{{/* The file of a forager, from its values. Its name comes from its pod. */}}
{{- define "antfarm.foragerConfig" -}}
{{- $root := first . }}
{{- $config := dict
  "cluster_id" $root.Values.name
  "queens" (include "antfarm.servers" $root | splitList ",")
  "data_dir" "/var/lib/antfarm/forager"
  "tls" (dict "ca" "/etc/antfarm/tls/ca.pem" "cert" "/etc/antfarm/tls/cert.pem" "key" "/etc/antfarm/tls/key.pem") }}
{{- range $name, $_ := (last .).secrets }}
  {{- $_ := merge $config (dict "secrets" (dict $name (print "/etc/antfarm/secrets/" $name))) }}
{{- end }}
{{- $store := include "antfarm.storeConfig" (list $root "store") | fromJson }}
{{- include "antfarm.toml" (mergeOverwrite $config $store (last .).config) }}
{{- end }}

{{/* The section "store" or "backup", as JSON. */}}
{{- define "antfarm.storeConfig" -}}
{{- $section := last . }}{{ $store := get (first .).Values $section }}{{ $keys := dict }}
{{- range $key, $value := pick $store "url" "endpoint" "region" }}
  {{- if $value }}{{ $_ := set $keys $key $value }}{{ end }}
{{- end }}
{{- if $store.credentialsSecret }}
  {{- $_ := set $keys "credentials_file" (printf "/etc/antfarm/%s/credentials" $section) }}
{{- end }}
{{- ternary dict (dict $section $keys) (empty $keys) | toJson }}
{{- end }}

{{/* Helm reads all numbers as floats, which its own `toToml` can print as 8.0. */}}
{{- define "antfarm.toml" -}}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{ toRawJson $key }} = {{ include "antfarm.tomlValue" $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "antfarm.tomlValue" -}}
{{- if kindIs "map" . -}}
  { {{ include "antfarm.toml" . | trim | replace "\n" ", " }} }
{{- else if kindIs "slice" . -}}
  [{{ range $index, $item := . }}{{ if $index }}, {{ end }}{{ include "antfarm.tomlValue" $item }}{{ end }}]
{{- else -}}
  {{ toRawJson . }}
{{- end }}
{{- end }}
