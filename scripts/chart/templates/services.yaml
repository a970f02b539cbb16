{{- $role := list . "master" }}
{{- /* An upgrade with --reuse-values has no defaults for values that are new. */}}
{{- $affinity := .Values.master.sessionAffinity | default "ClientIP" }}
{{- if not (has $affinity (list "ClientIP" "None")) }}{{ fail "master.sessionAffinity must be ClientIP or None" }}{{ end }}
# Gives each master its name, also before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-masters
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "firesteel.labels" $role | nindent 4 }}
  ports:
    - {name: raft, port: 7078}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  {{- with .Values.master.serviceAnnotations }}
  annotations:
    {{- range $name, $value := . }}
    {{ quote $name }}: {{ quote $value }}
    {{- end }}
  {{- end }}
spec:
  type: {{ .Values.master.serviceType }}
  selector: {{- include "firesteel.labels" $role | nindent 4 }}
  sessionAffinity: {{ $affinity }}
  ports:
    - {name: submit, port: 7077}
    - {name: web, port: 8080}
    - {name: connect, port: 15002}
