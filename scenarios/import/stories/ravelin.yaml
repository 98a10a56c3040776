# Ravelin, 2019: each deployment gave some users a 502. Pods stopped at their signal, while the balancer still sent them requests.
# Source: Phil Pearl, "Kubernetes' dirty endpoint secret and Ingress".
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  template:
    spec:
      containers:
        - name: api
          lifecycle: null
