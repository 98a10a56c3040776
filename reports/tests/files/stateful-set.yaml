apiVersion: v1
kind: Service
metadata: { name: peers, namespace: shop }
spec:
  clusterIP: None
  selector: { app: store }
  ports: [{ name: client, port: 2379 }, { name: peer, port: 2380 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: store, namespace: shop }
spec:
  serviceName: peers
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: store } }
  template:
    metadata: { labels: { app: store } }
    spec:
      initContainers:
        - name: owner
          image: busybox
          command: [chown, "1000", /data]
          volumeMounts: [{ name: data, mountPath: /data }]
      containers:
        - name: etcd
          image: quay.io/coreos/etcd:v3
          command: [etcd, --name=$(POD), --data-dir=/data/etcd]
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: ETCD_LISTEN_CLIENT_URLS, value: "http://0.0.0.0:2379" }
            - { name: ETCD_LISTEN_PEER_URLS, value: "http://$(IP):2380" }
            - { name: ETCD_ADVERTISE_CLIENT_URLS, value: "http://$(POD).peers.shop.svc.cluster.local:2379" }
            - { name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "http://$(POD).peers:2380" }
            - name: ETCD_INITIAL_CLUSTER
              value: store-0=http://store-0.peers:2380,store-1=http://store-1.peers:2380,store-2=http://store-2.peers:2380
          volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
