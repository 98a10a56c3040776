# Three replicas behind nginx, as it comes.
name: replicas
x-hogwash: { pages: /, rate: 4/s }
x-web: &web
  command: python3 -S /server.py
  restart: always
  volumes: ["./server.py:/server.py"]
services:
  web1: *web
  web2: *web
  web3: *web
  proxy:
    image: nginx
    restart: always
    ports: ["80:80"]
    depends_on: [web1, web2, web3]
    volumes: ["./nginx.conf:/etc/nginx/conf.d/default.conf"]
