# One order is paid, and one is given up. PayU reports each change of their status.
POST http://localhost:8000/orders
{"item": "Green tea", "total": "12.00", "email": "ada@example.com"}
HTTP 201
[Captures]
order: jsonpath "$.id"

# @callback POST /api/*/orders/
# @capture url: jsonpath "$.request.notifyUrl"
# @run api: sh notify.sh PENDING 1200 {{url}}

# @callback POST /api/*/orders/
# @capture url: jsonpath "$.request.notifyUrl"
# @run api: sh notify.sh COMPLETED 1200 {{url}}

GET http://localhost:8000/orders/{{order}}
HTTP 200

POST http://localhost:8000/orders
{"item": "Teapot", "total": "45.00", "email": "ada@example.com"}
HTTP 201
[Captures]
order: jsonpath "$.id"

# @callback POST /api/*/orders/
# @capture url: jsonpath "$.request.notifyUrl"
# @run api: sh notify.sh PENDING 4500 {{url}}

# @callback POST /api/*/orders/
# @capture url: jsonpath "$.request.notifyUrl"
# @run api: sh notify.sh CANCELED 4500 {{url}}

GET http://localhost:8000/orders/{{order}}
HTTP 200
