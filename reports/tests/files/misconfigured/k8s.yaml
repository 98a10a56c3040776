# The ConfigMap `code` is added with app.py in it.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: limits}
    data: {limits.conf: "backlog = 16\n"}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: api, annotations: {hogwash/workload.rate: 2/s}}
    spec:
      replicas: 3
      selector: {matchLabels: {app: api}}
      template:
        metadata: {labels: {app: api}}
        spec:
          terminationGracePeriodSeconds: 5
          containers:
            - name: api
              image: python
              command: [python3, -Su, /code/app.py, api]
              env: [{name: STORE_HOST, value: store}, {name: BACKLOG, value: "16"}]
              readinessProbe: {httpGet: {path: /alive, port: 8000}, periodSeconds: 2}
              volumeMounts: [{name: code, mountPath: /code}, {name: limits, mountPath: /etc/api}]
          volumes: [{name: code, configMap: {name: code}}, {name: limits, configMap: {name: limits}}]
  - apiVersion: v1
    kind: Service
    metadata: {name: api}
    spec: {type: LoadBalancer, selector: {app: api}, ports: [{port: 80, targetPort: 8000}]}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: store}
    spec:
      selector: {matchLabels: {app: store}}
      template:
        metadata: {labels: {app: store}}
        spec:
          containers:
            - name: store
              image: python
              command: [python3, -Su, /code/app.py, store]
              volumeMounts: [{name: code, mountPath: /code}]
          volumes: [{name: code, configMap: {name: code}}]
  - apiVersion: v1
    kind: Service
    metadata: {name: store}
    spec: {selector: {app: store}, ports: [{port: 9000}]}
