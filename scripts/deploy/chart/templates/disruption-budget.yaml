{{- if .Values.disruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "vortex.name" . }}
  {{- include "vortex.metadata" . | nindent 2 }}
spec:
  # Any two pods may hold two of the three replicas of a partition.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "vortex.selector" . | nindent 6 }}
{{- end }}
