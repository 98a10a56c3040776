# The check answers before anything asks the database.
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  template:
    spec:
      containers:
        - name: api
          livenessProbe: {httpGet: {path: /alive}}
