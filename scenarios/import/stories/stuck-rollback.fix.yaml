# The controller doesn't wait for a pod before it replaces it.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: backend}
spec:
  podManagementPolicy: Parallel
