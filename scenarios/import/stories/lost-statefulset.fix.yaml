# A second replica runs on another host.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: backend}
spec:
  replicas: 2
  template:
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: backend}}}
