# Each change is a new ConfigMap, so it takes a rollout, which stops at the first pod that does not get ready.
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
immutable: true
