# An API with a description, which ends at its first two starts and at a `size` of 0.
apiVersion: apps/v1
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
          image: python
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2}
          command:
            - python3
            - -Suc
            - |
              import os, socket
              with open("/starts", "a") as starts:
                  starts.write("x")
              if os.path.getsize("/starts") < 3:
                  raise SystemExit(1)
              BODY = '{"content":{"application/json":{"schema":{"required":["size"],"properties":{"size":{"type":"integer","minimum":1}}}}}}'
              TEXT = '{"openapi":"3.0.0","paths":{"/boxes":{"post":{"requestBody":%s,"responses":{"200":{}}}}}}' % BODY
              server = socket.create_server(("", 8080))
              while True:
                  with server.accept()[0] as connection:
                      request = connection.recv(99999)
                      if request.endswith(b'{"size":0}'):
                          raise SystemExit(1)
                      body = TEXT if b"GET /openapi.json" in request else "{}"
                      if request:
                          connection.sendall(f"HTTP/1.1 200 OK\r\ncontent-length: {len(body)}\r\n\r\n{body}".encode())
---
apiVersion: v1
kind: Service
metadata:
  name: api
  annotations: {hogwash/workload.client: app}
spec: {type: LoadBalancer, selector: {app: api}, ports: [{port: 80, targetPort: 8080}]}
