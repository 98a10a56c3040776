POST http://localhost:8000/orders
{"item": "a green teapot"}
HTTP 201

GET http://localhost:8000/orders
HTTP 200
