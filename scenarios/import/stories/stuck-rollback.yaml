# Users of Kubernetes, 2018: after a bad version, a StatefulSet's rollback waited for good for the broken pod to get ready.
# Source: https://github.com/kubernetes/kubernetes/issues/67250
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  template:
    spec:
      containers:
        - name: api
          env: [{name: BACKEND, value: backend}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: backend}
spec:
  replicas: 2
  selector: {matchLabels: {app: backend}}
  template:
    metadata: {labels: {app: backend}}
    spec:
      terminationGracePeriodSeconds: 10
      containers:
        - name: backend
          image: python:3.13-slim
          command: [python3, -S, /app/shop.py]
          volumeMounts: [{name: code, mountPath: /app}]
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
      volumes: [{name: code, configMap: {name: code}}]
---
apiVersion: v1
kind: Service
metadata: {name: backend}
spec:
  selector: {app: backend}
  ports: [{port: 80, targetPort: 8080}]
