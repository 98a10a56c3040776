# Pods go on serving until nobody sends them requests.
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  template:
    spec:
      containers:
        - name: api
          lifecycle: {preStop: {sleep: {seconds: 5}}}
