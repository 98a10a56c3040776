# Pusher, 2019: a bad change of one ConfigMap reached all pods that mounted it. No rollout stood between the change and the users.
# Source: Joel Speed's talk about it at KubeCon Europe 2019, https://www.youtube.com/watch?v=8P7-C44Gjj8
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {shop.conf: "greeting hello"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  template:
    spec:
      containers:
        - name: api
          env: [{name: SETTINGS, value: /settings/shop.conf}]
          volumeMounts: [{name: settings, mountPath: /settings}]
          readinessProbe: {httpGet: {path: /health}}
      volumes: [{name: settings, configMap: {name: settings}}]
