# Moonlight, 2019: the scheduler had put all pods of the site on one host, and when that failed, so did all traffic.
# Source: https://updates.moonlightwork.com/outage-post-mortem-87370
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  replicas: 3
