# A second replica gives the budget room.
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  replicas: 2
