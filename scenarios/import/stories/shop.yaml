# A small shop, which each story patches.
apiVersion: v1
kind: ConfigMap
metadata: {name: code}
immutable: true
data:
  shop.py: |
    """Serves `/`, and asks the service at BACKEND first if there is one. Variables switch habits on."""
    import os
    import signal
    import socket
    import threading
    import time

    setting = os.environ.get


    def ask_backend() -> bool:
        request = f"GET /{setting('TOKEN', '')} HTTP/1.0\r\n\r\n".encode()
        try:
            with socket.create_connection((setting("BACKEND"), 80), timeout=4) as backend:
                backend.sendall(request)
                return b" 200 " in backend.recv(999)
        except OSError:
            return False


    def is_fine(path: str) -> bool:
        if path == "/alive":
            return True
        if setting("SETTINGS") and not open(setting("SETTINGS")).read().startswith("greeting"):
            return False
        if setting("WANTS_TOKEN"):
            return path == "/" + setting("WANTS_TOKEN")
        if path == "/" and setting("BACKEND_IS_OPTIONAL"):
            threading.Thread(target=ask_backend).start()
            return True
        if not setting("BACKEND"):
            return path in ("/", "/health")
        return path in ("/", "/health") and ask_backend()


    def serve(connection: socket.socket) -> None:
        with connection:
            words = connection.recv(99999).decode("latin-1").split()
            if words[1:]:
                status = "200 OK" if is_fine(words[1]) else "503 Failed" if words[1] in ("/", "/health") else "404 Not Found"
                connection.sendall(f"HTTP/1.1 {status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n".encode())


    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    time.sleep(float(setting("WARM_UP", "0")))
    server = socket.create_server(("", 8080))
    while True:
        threading.Thread(target=serve, args=server.accept()[:1]).start()
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  replicas: 3
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      terminationGracePeriodSeconds: 10
      containers:
        - name: api
          image: python:3.13-slim
          command: [python3, -S, /app/shop.py]
          volumeMounts: [{name: code, mountPath: /app}]
          readinessProbe: {httpGet: {path: /alive, port: 8080}, periodSeconds: 2}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
      volumes: [{name: code, configMap: {name: code}}]
---
apiVersion: v1
kind: Service
metadata:
  name: api
  annotations: {hogwash/workload.pages: /}
spec:
  type: LoadBalancer
  selector: {app: api}
  ports: [{port: 80, targetPort: 8080}]
