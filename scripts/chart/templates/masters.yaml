{{- $role := list . "master" }}
{{- $replicas := int .Values.master.replicas }}
{{- if not (has $replicas (list 1 3 5)) }}{{ fail "master.replicas must be 1, 3 or 5" }}{{ end }}
{{- $zones := .Values.master.zoneSpread | default "preferred" }}
{{- if not (has $zones (list "preferred" "required" "none")) }}{{ fail "master.zoneSpread must be preferred, required or none" }}{{ end }}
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
      {{- with include "firesteel.annotations" $role }}
      annotations: {{- trim . | nindent 8 }}
      {{- end }}
      labels: {{- include "firesteel.labels" $role | nindent 8 }}
    spec:
      {{- include "firesteel.pod" $role | nindent 6 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "firesteel.labels" $role | nindent 14 }}
        {{- if eq $zones "required" }}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{- include "firesteel.labels" $role | nindent 14 }}
        {{- end }}
      {{- if eq $zones "preferred" }}
      # A second soft constraint above would turn the first off on nodes without a zone.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {{- include "firesteel.labels" $role | nindent 20 }}
      {{- end }}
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
            {{- range .Values.master.env }}
            - {{ toJson . }}
            {{- end }}
          resources: {{ toJson .Values.master.resources }}
          readinessProbe:
            httpGet: {scheme: HTTPS, port: 8080, path: /readyz}
            periodSeconds: 3
          volumeMounts:
            - {name: data, mountPath: /var/lib/firesteel}
            - {name: security, mountPath: /etc/firesteel, readOnly: true}
            {{- range .Values.master.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: security
          secret: {secretName: {{ quote .Values.master.secret }}, defaultMode: 0440}
        {{- range .Values.master.volumes }}
        - {{ toJson . }}
        {{- end }}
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
