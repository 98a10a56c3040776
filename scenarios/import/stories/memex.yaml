# Memex, 2026: a drain evicted both pods of the portal at once, since no budget held it back. Their replacements needed a minute to start.
# Source: https://github.com/Systemorph/MeshWeaver/issues/3772
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  replicas: 2
  template:
    spec:
      containers: [{name: api, env: [{name: WARM_UP, value: "20"}]}]
