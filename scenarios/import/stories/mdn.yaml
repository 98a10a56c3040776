# MDN, 2017: the liveness check went through to MySQL. When a scraper made queries slow, the checks failed, and the site went down.
# Source: https://github.com/mozmeao/infra/issues/660
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  template:
    spec:
      containers:
        - name: api
          env: [{name: BACKEND, value: backend}]
          livenessProbe: {httpGet: {path: /health, port: 8080}, periodSeconds: 3}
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
      volumes: [{name: code, configMap: {name: code}}]
---
apiVersion: v1
kind: Service
metadata: {name: backend}
spec:
  selector: {app: backend}
  ports: [{port: 80, targetPort: 8080}]
