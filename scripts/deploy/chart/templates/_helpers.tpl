{{/* Short enough for the suffixes that Kubernetes adds. */}}
{{- define "vortex.name" -}}
{{- ternary .Release.Name (printf "%s-vortex" .Release.Name) (contains "vortex" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "vortex.secret" -}}
{{ .Values.existingSecret | default (include "vortex.name" .) }}
{{- end }}

{{- define "vortex.selector" -}}
app.kubernetes.io/name: vortex
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "vortex.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "vortex.selector" . | nindent 2 }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "vortex.domain" -}}
{{ include "vortex.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "vortex.peers" -}}
{{- range $i := until (int .Values.replicaCount) -}}
{{ if $i }},{{ end }}{{ include "vortex.name" $ }}-{{ $i }}.{{ include "vortex.domain" $ }}
{{- end -}}
{{- end }}
