{{/* Each takes a list of the root and a role, master or worker. */}}

{{- define "firesteel.labels" -}}
app.kubernetes.io/name: firesteel
app.kubernetes.io/instance: {{ (first .).Release.Name }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "firesteel.annotations" -}}
{{- range $name, $value := (get (first .).Values (last .)).podAnnotations }}
{{ quote $name }}: {{ quote $value }}
{{- end }}
{{- end }}

{{- define "firesteel.pod" -}}
{{- $values := (first .).Values -}}
# Applications could read the token.
automountServiceAccountToken: false
# A Service named firesteel-master would set FIRESTEEL_MASTER_PORT.
enableServiceLinks: false
imagePullSecrets: {{ toJson $values.imagePullSecrets }}
nodeSelector: {{ toJson (get $values (last .)).nodeSelector }}
tolerations: {{ toJson (get $values (last .)).tolerations }}
securityContext:
  runAsNonRoot: true
  runAsUser: {{ int $values.user }}
  runAsGroup: {{ int $values.user }}
  fsGroup: {{ int $values.user }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "firesteel.container" -}}
name: {{ last . }}
image: {{ required "set image to what scripts/make-image.sh has made" (first .).Values.image | quote }}
{{- if (get (first .).Values (last .)).maintenance }}
command: [sh, -c, "trap 'exit 0' TERM; sleep infinity & wait"]
{{- else }}
command: [firesteel-{{ last . }}]
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* These take the root. */}}

{{- define "firesteel.domain" -}}
{{ .Release.Name }}-masters.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "firesteel.masters" -}}
{{- range $index := until (int .Values.master.replicas) -}}
{{ if $index }},{{ end }}{{ $.Release.Name }}-master-{{ $index }}.{{ include "firesteel.domain" $ }}
{{- end }}
{{- end }}
