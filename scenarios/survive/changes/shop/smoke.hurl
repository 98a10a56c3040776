POST http://localhost:8000/customers
{"name": "Ann Lee", "email": "ann@example.com"}
HTTP 200
[Captures]
customer: jsonpath "$.id"

GET http://localhost:8000/customers/{{customer}}
HTTP 200

POST http://localhost:8000/customers/{{customer}}/orders
{"sku": "tea", "quantity": 3, "note": "Ring twice"}
HTTP 200
[Captures]
order: jsonpath "$.id"

POST http://localhost:8000/customers/{{customer}}/orders
{"sku": "mug", "quantity": 1}
HTTP 200

PATCH http://localhost:8000/orders/{{order}}
{"note": "Leave it at the door"}
HTTP 200

POST http://localhost:8000/orders/{{order}}/pay
HTTP 200

GET http://localhost:8000/orders/{{order}}
HTTP 200

GET http://localhost:8000/customers/{{customer}}/orders
HTTP 200
