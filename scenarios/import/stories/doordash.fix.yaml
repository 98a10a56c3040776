# The check asks only the process itself.
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  template:
    spec:
      containers:
        - name: api
          readinessProbe: {httpGet: {path: /alive}}
