{{- $role := list . "master" }}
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
spec:
  type: {{ .Values.master.serviceType }}
  selector: {{- include "firesteel.labels" $role | nindent 4 }}
  # A login to the web UI counts on one master.
  sessionAffinity: ClientIP
  ports:
    - {name: submit, port: 7077}
    - {name: web, port: 8080}
    - {name: connect, port: 15002}
