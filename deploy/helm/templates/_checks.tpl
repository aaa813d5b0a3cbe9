{{/* Refuses values that contradict each other, which the schema cannot express. */}}
{{- define "sundog.checkValues" -}}
{{- if not (regexMatch "^[a-z]" .Release.Name) -}}
{{- fail "the release's name must start with a letter, because the names of its Services do" -}}
{{- end -}}

{{- $genesis := dict "--alpenglow" "consensus" "--slots-per-epoch" "genesis.slotsPerEpoch" "--validator" "validators" "--faucet" "" "--out" "" "--stake-authority" "" -}}
{{- $node := dict "--faults" "faults" "--identity" "" "--vote-account" "" "--ledger" "" "--genesis" "" "--expected-genesis-hash" "" "--operator" "" "--operator-port" "" "--gossip-port" "" "--rpc-port" "" "--websocket-port" "" "--metrics-port" "" -}}
{{- range $group, $reserved := dict "genesis" $genesis "validator" $node "rpc" $node -}}
{{- range include "sundog.flags" (get $.Values $group).flags | fromJsonArray -}}
{{- $flag := splitList "=" . | first -}}
{{- if regexMatch "^--[a-z-]+ " . -}}
{{- fail (printf "%s.flags: %q would be one argument; write --flag=value, or give each word its own item" $group .) -}}
{{- else if get $reserved $flag -}}
{{- fail (printf "%s.flags: set the value `%s` instead of %s" $group (get $reserved $flag) $flag) -}}
{{- else if hasKey $reserved $flag -}}
{{- fail (printf "%s.flags: the chart sets %s itself; remove it" $group $flag) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- range $list := list "programs" "accounts" -}}
{{- range get $.Values.genesis $list -}}
{{- if not (or (isAbs .file) $.Values.genesis.volume) -}}
{{- fail (printf "genesis.%s: %s is a relative path, but genesis.volume is not set; set it, or give the file's absolute path in the image" $list .file) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Prints "true" if this release has a chain, which may be left from before an uninstall. */}}
{{- define "sundog.hasChain" -}}
{{- $hasVolumes := false -}}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items -}}
{{- if and (hasPrefix (printf "ledger-%s-validator-" (include "sundog.name" $)) .metadata.name) (not .metadata.deletionTimestamp) -}}
{{- $hasVolumes = true -}}
{{- end -}}
{{- end -}}

{{- /* `sundog chart prepare-node` exits with 78 if all volumes are empty and `sundog genesis` fails. */ -}}
{{- $hasFailed := false -}}
{{- range lookup "v1" "Pod" .Release.Namespace (printf "%s-validator-0" (include "sundog.name" .)) | dig "status" "initContainerStatuses" list -}}
{{- $exit := dig "state" "terminated" "exitCode" (dig "lastState" "terminated" "exitCode" 0 .) . -}}
{{- $hasFailed = eq (int $exit) 78 -}}
{{- end -}}
{{- if and $hasVolumes (not $hasFailed) }}true{{ end -}}
{{- end }}

{{/* Refuses changes that the existing chain cannot follow. */}}
{{- define "sundog.checkChain" -}}
{{- $name := include "sundog.name" . -}}
{{- $chain := (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-chain" $name)).data -}}
{{- if and $chain (include "sundog.hasChain" .) -}}
{{- $remedy := printf "To start a new chain, uninstall the release and run `%s`" (include "sundog.deleteChain" .) -}}

{{- $old := get $chain "genesis-values" | fromJson -}}
{{- range $key, $value := include "sundog.genesisValues" . | fromJson -}}
{{- if and (hasKey $old $key) (ne (toJson $value) (toJson (get $old $key))) -}}
{{- fail (printf "%s cannot change from %s to %s, because the chain's genesis fixes it. Keep the old value, as --reuse-values does. %s" $key (toJson (get $old $key)) (toJson $value) $remedy) -}}
{{- end -}}
{{- end -}}

{{- if and .Release.IsInstall (ne (trim $chain.stakes) (include "sundog.stakes" .)) -}}
{{- fail (printf "validators, stake and stakes must match the chain on the volumes of an earlier install (%s). Install with those, and then upgrade. %s" (trim $chain.stakes | replace "\n" ", ") $remedy) -}}
{{- end -}}

{{- $secret := include "sundog.secretName" . -}}
{{- if not (or .Values.existingSecret (lookup "v1" "Secret" .Release.Namespace $secret)) -}}
{{- fail (printf "the Secret %s with the chain's seed is missing. Restore it, or name it in existingSecret. %s" $secret $remedy) -}}
{{- end -}}
{{- end -}}

{{- range $group := list "validator" "rpc" -}}
{{- $storage := (get $.Values $group).storage -}}
{{- range lookup "apps/v1" "StatefulSet" $.Release.Namespace (printf "%s-%s" $name $group) | dig "spec" "volumeClaimTemplates" list -}}
{{- if or (ne (include "sundog.mebibytes" .spec.resources.requests.storage) (include "sundog.mebibytes" $storage.size)) (ne (.spec.storageClassName | default "") ($storage.className | default "")) -}}
{{- fail (printf "%s.storage cannot change, because a StatefulSet's volumes are fixed. To enlarge them, edit their claims, run `kubectl delete statefulset %s-%s --cascade=orphan`, and upgrade again" $group $name $group) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}
