# A checksum of the Secret in both templates rolls out both sides.
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  template:
    metadata: {annotations: {checksum/secret: "1"}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: backend}
spec:
  template:
    metadata: {annotations: {checksum/secret: "1"}}
