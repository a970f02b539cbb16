{{- $role := list . "worker" }}
{{- $worker := .Values.worker }}
{{- /* One overrun kills the whole container. The daemon gets 256 MiB, and two processes for each core get their overhead. */}}
{{- $offeredMi := div (mul 10 (sub (mul 1024 $worker.memoryGi) (add 256 (mul 768 $worker.cores)))) 11 }}
{{- if lt $offeredMi 2048 }}{{ fail "worker.memoryGi leaves applications less than 2 GiB: raise it, or lower worker.cores" }}{{ end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-worker
spec:
  {{- if not (kindIs "invalid" $worker.replicas) }}
  replicas: {{ $worker.replicas }}
  {{- end }}
  selector:
    matchLabels: {{- include "firesteel.labels" $role | nindent 6 }}
  template:
    metadata:
      {{- with include "firesteel.annotations" $role }}
      annotations: {{- trim . | nindent 8 }}
      {{- end }}
      labels: {{- include "firesteel.labels" $role | nindent 8 }}
        {{- range $name, $value := $worker.podLabels }}
        {{ quote $name }}: {{ quote $value }}
        {{- end }}
    spec:
      {{- with $worker.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- include "firesteel.pod" $role | nindent 6 }}
      # After the drain, drivers get 30 s to end.
      terminationGracePeriodSeconds: {{ add $worker.drainSeconds 45 }}
      containers:
        - {{- include "firesteel.container" $role | nindent 10 }}
          args:
            # The Service has an address before any master has one, so a worker that comes first waits.
            - firesteel://{{ .Release.Name }}.{{ .Release.Namespace }}.svc,{{ include "firesteel.masters" . }}
            - --host=$(POD_IP)
            - --security-dir=/etc/firesteel
            - --work-dir=/var/lib/firesteel/worker
            - --cores={{ $worker.cores }}
            - --memory={{ $offeredMi }}m
            - --drain-within={{ $worker.drainSeconds }}s
            {{- range $worker.dataDirs }}
            - {{ printf "--data-dir=%s" . | quote }}
            {{- end }}
            {{- if $worker.warehouseKeysSecret }}
            - --warehouse-keys=/var/lib/firesteel/warehouse-keys/keys
            {{- end }}
            {{- range $worker.passEnv }}
            - {{ printf "--pass-env=%s" . | quote }}
            {{- end }}
            {{- range $worker.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            {{- range $worker.env }}
            - {{ toJson . }}
            {{- end }}
          resources:
            requests:
              cpu: {{ $worker.cores }}
              memory: {{ $worker.memoryGi }}Gi
              {{- with $worker.storage }}
              ephemeral-storage: {{ quote . }}
              {{- end }}
            limits: {memory: {{ $worker.memoryGi }}Gi}
          readinessProbe:
            httpGet: {scheme: HTTPS, port: 8081, path: /healthz}
            periodSeconds: 3
          volumeMounts:
            - {name: work, mountPath: /var/lib/firesteel}
            - {name: tmp, mountPath: /tmp}
            - {name: home, mountPath: /home/firesteel}
            - {name: security, mountPath: /etc/firesteel, readOnly: true}
            {{- if $worker.warehouseKeysSecret }}
            - {name: warehouse-keys, mountPath: /var/lib/firesteel/warehouse-keys, readOnly: true}
            {{- end }}
            {{- range $worker.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: work, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        - {name: home, emptyDir: {}}
        - name: security
          secret: {secretName: {{ quote $worker.secret }}, defaultMode: 0440}
        {{- with $worker.warehouseKeysSecret }}
        - name: warehouse-keys
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- range $worker.volumes }}
        - {{ toJson . }}
        {{- end }}
{{- if not (kindIs "invalid" $worker.maxUnavailable) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}-worker
spec:
  maxUnavailable: {{ $worker.maxUnavailable }}
  # A worker that is not ready must not hold up the drain of its node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "firesteel.labels" $role | nindent 6 }}
{{- end }}
