# Akamai's App Platform, 2026: a server and its clients read one password when they start. After its rotation only one side restarted, and all calls failed.
# Source: https://github.com/linode/apl-core/issues/3424
apiVersion: v1
kind: Secret
metadata: {name: backend}
stringData: {token: example-token-1}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  template:
    spec:
      containers:
        - name: api
          env:
            - {name: BACKEND, value: backend}
            - {name: TOKEN, valueFrom: {secretKeyRef: {name: backend, key: token}}}
---
apiVersion: apps/v1
kind: Deployment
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
          env: [{name: WANTS_TOKEN, valueFrom: {secretKeyRef: {name: backend, key: token}}}]
      volumes: [{name: code, configMap: {name: code}}]
---
apiVersion: v1
kind: Service
metadata: {name: backend}
spec:
  selector: {app: backend}
  ports: [{port: 80, targetPort: 8080}]
