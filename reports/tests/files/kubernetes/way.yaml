# Two entrances. `site` is in one zone. `api` is spread, and needs a ledger with one replica and a mail service outside.
apiVersion: v1
kind: List
items:
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: front}
    spec:
      rules:
        - http:
            paths:
              - {path: /api, backend: {service: {name: api, port: {number: 80}}}}
              - {path: /, backend: {service: {name: site, port: {number: 80}}}}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: api}
    spec:
      replicas: 3
      selector: {matchLabels: {app: api}}
      template:
        metadata: {labels: {app: api}}
        spec:
          containers:
            - name: api
              image: example.invalid/api
              readinessProbe: {tcpSocket: {port: 80}}
              env: [{name: LEDGER, value: "ledger:7000"}, {name: MAIL_URL, value: "smtp://mail.example.invalid"}]
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: site}
    spec:
      replicas: 2
      selector: {matchLabels: {app: site}}
      template:
        metadata: {labels: {app: site}}
        spec:
          nodeSelector: {topology.kubernetes.io/zone: north-1}
          containers: [{name: site, image: example.invalid/site, readinessProbe: {tcpSocket: {port: 80}}}]
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: ledger}
    spec:
      selector: {matchLabels: {app: ledger}}
      template:
        metadata: {labels: {app: ledger}}
        spec: {containers: [{name: ledger, image: example.invalid/ledger}]}
  - {apiVersion: v1, kind: Service, metadata: {name: api}, spec: {selector: {app: api}, ports: [{port: 80}]}}
  - {apiVersion: v1, kind: Service, metadata: {name: site}, spec: {selector: {app: site}, ports: [{port: 80}]}}
  - {apiVersion: v1, kind: Service, metadata: {name: ledger}, spec: {selector: {app: ledger}, ports: [{port: 7000}]}}
