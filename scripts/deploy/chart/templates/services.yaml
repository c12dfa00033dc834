apiVersion: v1
kind: Service
metadata:
  name: {{ include "vortex.name" . }}
  {{- include "vortex.metadata" . | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "vortex.selector" . | nindent 4 }}
  ports:
    - {name: http, port: {{ .Values.service.port }}, targetPort: http}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "vortex.name" . }}-peers
  {{- include "vortex.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  # Pods become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector: {{- include "vortex.selector" . | nindent 4 }}
  ports:
    - {name: native, port: 7400, targetPort: native}
