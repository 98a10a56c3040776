# No image of this application is anywhere. `web` has one replica and no readiness probe, and no drain can take `jobs`.
apiVersion: v1
kind: List
items:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, namespace: shop, annotations: {hogwash/workload.rate: 1/s}}
    spec:
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          initContainers: [{name: wait, image: busybox, command: [sh, -c, 'until nc -z db 5432; do sleep 1; done']}]
          containers: [{name: app, image: example.invalid/web, ports: [{name: http, containerPort: 3000}]}]
  - apiVersion: v1
    kind: Service
    metadata: {name: web, namespace: shop}
    spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 80, targetPort: http}]}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: search, namespace: shop}
    spec:
      replicas: 2
      selector: {matchLabels: {app: search}}
      template:
        metadata: {labels: {app: search}}
        spec:
          containers:
            - name: app
              image: example.invalid/search
              readinessProbe: {exec: {command: [/ready]}, initialDelaySeconds: 200}
  - apiVersion: v1
    kind: Service
    metadata: {name: search, namespace: shop}
    spec: {selector: {app: search}, ports: [{port: 9200}]}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: jobs, namespace: shop}
    spec:
      selector: {matchLabels: {app: jobs}}
      template:
        metadata: {labels: {app: jobs}}
        spec:
          containers: [{name: app, image: example.invalid/web, command: [python3, /app/only-in-its-image.py]}]
  - apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: {name: jobs, namespace: shop}
    spec: {minAvailable: 1, selector: {matchLabels: {app: jobs}}}
