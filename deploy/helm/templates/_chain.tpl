{{/* One line for each validator: `validator-N SOL`. */}}
{{- define "sundog.stakes" -}}
{{- $lines := list -}}
{{- range $index := until (int .Values.validators) -}}
{{- $stake := $.Values.stake -}}
{{- if lt $index (len ($.Values.stakes | default list)) }}{{ $stake = index $.Values.stakes $index }}{{ end -}}
{{- $lines = append $lines (printf "validator-%d %d" $index (int64 $stake)) -}}
{{- end -}}
{{- join "\n" $lines -}}
{{- end }}

{{/* The values that only a genesis can set, as a JSON object by name. */}}
{{- define "sundog.genesisValues" -}}
{{- $genesis := .Values.genesis -}}
{{- dict
  "consensus" .Values.consensus
  "genesis.slotsPerEpoch" (int64 $genesis.slotsPerEpoch)
  "genesis.flags" (include "sundog.flags" $genesis.flags | fromJsonArray)
  "genesis.programs" ($genesis.programs | default list)
  "genesis.accounts" ($genesis.accounts | default list)
  | toJson -}}
{{- end }}

{{/* The same as arguments of `sundog genesis`, one on each line. */}}
{{- define "sundog.genesisArguments" -}}
{{- $arguments := list (printf "--slots-per-epoch=%d" (int64 .Values.genesis.slotsPerEpoch)) -}}
{{- if eq .Values.consensus "alpenglow" }}{{ $arguments = append $arguments "--alpenglow" }}{{ end -}}
{{- range .Values.genesis.programs -}}
{{- if .authority -}}
{{- $arguments = concat $arguments (list "--upgradeable-program" .address .file .authority) -}}
{{- else -}}
{{- $arguments = concat $arguments (list "--bpf-program" .address .file) -}}
{{- end -}}
{{- end -}}
{{- range .Values.genesis.accounts -}}
{{- $arguments = concat $arguments (list "--account" (.address | default "-") .file) -}}
{{- end -}}
{{- concat $arguments (include "sundog.flags" .Values.genesis.flags | fromJsonArray) | join "\n" -}}
{{- end }}
