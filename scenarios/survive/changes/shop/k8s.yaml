# A rendered chart, and at the end the database that is installed before it.
apiVersion: v1
kind: ConfigMap
metadata: {name: shop}
data: {CURRENCY: EUR}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  annotations: {helm.sh/hook: "pre-install,pre-upgrade", hogwash/volumes: "./app:/app"}
spec:
  template:
    spec:
      restartPolicy: OnFailure
      containers:
        - name: migrate
          image: debian:12
          workingDir: /app
          command: [sql-migrate, up]
          envFrom: [{secretRef: {name: db}}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: api
  annotations: {hogwash/volumes: "./app:/app", hogwash/workload.description: smoke.hurl}
spec:
  replicas: 2
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      containers:
        - name: api
          image: debian:12
          workingDir: /app
          command: [/app/shop]
          envFrom: [{secretRef: {name: db}}, {configMapRef: {name: shop}}]
          readinessProbe: {httpGet: {path: /ready, port: 8000}, periodSeconds: 5}
          livenessProbe: {tcpSocket: {port: 8000}, periodSeconds: 5}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
---
apiVersion: v1
kind: Service
metadata: {name: api}
spec: {type: LoadBalancer, selector: {app: api}, ports: [{port: 8000}]}
---
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData:
  POSTGRES_PASSWORD: example-password
  DATABASE_URL: postgres://shop:example-password@db/shop?sslmode=disable
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
        - name: db
          image: postgres:15
          env: [{name: POSTGRES_USER, value: shop}]
          envFrom: [{secretRef: {name: db}}]
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 5}
          volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {selector: {app: db}, ports: [{port: 5432}]}
