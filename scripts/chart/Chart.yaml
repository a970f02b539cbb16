apiVersion: v2
name: firesteel
description: A cluster that runs Spark jobs without a JVM
type: application
version: 0.6.0
appVersion: 0.6.0
