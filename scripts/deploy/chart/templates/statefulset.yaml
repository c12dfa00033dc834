apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "vortex.name" . }}
  {{- include "vortex.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ include "vortex.name" . }}-peers
  # No pod becomes ready without the others.
  podManagementPolicy: Parallel
  # Lets a restarted pod catch up before the next one stops.
  minReadySeconds: 15
  selector:
    matchLabels: {{- include "vortex.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "vortex.selector" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      automountServiceAccountToken: false
      # The variables of a service named vortex-node would be taken for settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext: {{ toJson .Values.podSecurityContext }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      {{- if .Values.onePodPerHost }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "vortex.selector" . | nindent 18 }}
      {{- end }}
      containers:
        - name: vortex
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - --machine=$(POD_NAME)
            - --advertise=$(POD_NAME).{{ include "vortex.domain" . }}:7400
            - --peers={{ include "vortex.peers" . }}
            - --cluster-secret-file=/run/secrets/vortex/cluster-secret
            {{- with .Values.extraArgs }}{{ toYaml . | nindent 12 }}{{ end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: VORTEX_ROOT_ACCESS_KEY_FILE, value: /run/secrets/vortex/root-access-key}
            - {name: VORTEX_ROOT_SECRET_KEY_FILE, value: /run/secrets/vortex/root-secret-key}
            {{- with .Values.buckets }}
            - {name: VORTEX_BUCKETS, value: {{ join "," . | quote }}}
            {{- end }}
            # For the command vortex in the container.
            - {name: VORTEX_CONNECT, value: "127.0.0.1:7400"}
            - {name: VORTEX_KEY, value: /data/root.key}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: http, containerPort: 9000}
            - {name: native, containerPort: 7400}
          # A node may take 30 minutes to read its disk. One that waits for peers is alive, but not ready.
          startupProbe:
            httpGet: {path: /_/health, port: http}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /_/health, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /_/ready, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          securityContext:
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /run/secrets/vortex, readOnly: true}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: secrets
          secret: {secretName: {{ include "vortex.secret" . | quote }}}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
