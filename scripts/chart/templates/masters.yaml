{{- $role := list . "master" }}
{{- $replicas := int .Values.master.replicas }}
{{- if not (has $replicas (list 1 3 5)) }}{{ fail "master.replicas must be 1, 3 or 5" }}{{ end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-master
spec:
  serviceName: {{ .Release.Name }}-masters
  replicas: {{ $replicas }}
  # None is ready before they have met and elected a leader.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "firesteel.labels" $role | nindent 6 }}
  template:
    metadata:
      labels: {{- include "firesteel.labels" $role | nindent 8 }}
    spec:
      {{- include "firesteel.pod" $role | nindent 6 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "firesteel.labels" $role | nindent 14 }}
      containers:
        - {{- include "firesteel.container" $role | nindent 10 }}
          args:
            - --host=0.0.0.0
            - --advertise-host=$(POD_NAME).{{ include "firesteel.domain" . }}
            - --security-dir=/etc/firesteel
            - --data-dir=/var/lib/firesteel/master
            {{- if gt $replicas 1 }}
            - --join={{ include "firesteel.masters" . }}
            - --bootstrap-expect={{ $replicas }}
            {{- end }}
            {{- with .Values.warehouse }}
            - {{ print "--warehouse=" . | quote }}
            {{- end }}
            {{- range .Values.master.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          resources: {{ toJson .Values.master.resources }}
          readinessProbe:
            httpGet: {scheme: HTTPS, port: 8080, path: /readyz}
            periodSeconds: 3
          volumeMounts:
            - {name: data, mountPath: /var/lib/firesteel}
            - {name: security, mountPath: /etc/firesteel, readOnly: true}
      volumes:
        - name: security
          secret: {secretName: {{ quote .Values.master.secret }}, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.master.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.master.storage }}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}-master
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "firesteel.labels" $role | nindent 6 }}
