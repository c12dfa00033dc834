{{- if .Values.monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "vortex.name" . }}
  {{- include "vortex.metadata" . | nindent 2 }}
    {{- with .Values.monitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "vortex.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - {port: http, path: /_/metrics, interval: {{ .Values.monitor.interval }}}
{{- end }}
