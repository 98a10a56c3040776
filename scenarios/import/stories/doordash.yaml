# DoorDash, on a Black Friday: a readiness check asked a dependency that requests could do without. When that got slow, the pods left the Service.
# Source: https://careersatdoordash.com/blog/how-to-handle-kubernetes-health-checks/
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  template:
    spec:
      containers:
        - name: api
          env: [{name: BACKEND, value: backend}, {name: BACKEND_IS_OPTIONAL, value: "yes"}]
          readinessProbe: {httpGet: {path: /health}}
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
