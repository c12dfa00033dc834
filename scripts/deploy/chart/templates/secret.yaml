{{- if not .Values.existingSecret }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "vortex.name" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "vortex.name" . }}
  {{- include "vortex.metadata" . | nindent 2 }}
  annotations:
    # The volumes outlive the release, too.
    helm.sh/resource-policy: keep
data:
  {{- range $key, $length := dict "cluster-secret" 64 "root-access-key" 20 "root-secret-key" 40 }}
  {{ $key }}: {{ get $old $key | default (randAlphaNum $length | b64enc) | quote }}
  {{- end }}
{{- end }}
