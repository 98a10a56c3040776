# Flagsmith's chart, 2024: a budget demanded the only replica of a workload, so no drain of its host ended, and cluster upgrades stalled.
# Source: https://github.com/Flagsmith/flagsmith-charts/issues/185
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  replicas: 1
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: api}
spec:
  minAvailable: 1
  selector: {matchLabels: {app: api}}
