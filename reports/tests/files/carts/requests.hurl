POST http://localhost:8000/login
HTTP 200

POST http://localhost:8000/cart
HTTP 200

GET http://localhost:8000/cart
HTTP 200

POST http://localhost:8000/orders
HTTP 200
