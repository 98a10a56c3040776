POST http://localhost:8000/notes
{"text": "a green teapot"}
HTTP 201

POST http://localhost:8000/deposits
{"text": "the rent"}
HTTP 201

POST http://localhost:8000/bonuses
{"text": "spring sale"}
HTTP 200

POST http://localhost:8000/payments
{"text": "the water bill"}
HTTP 201

POST http://localhost:8000/orders
{"text": "a blue kettle"}
HTTP 201

POST http://localhost:8000/events
{"text": "a garden party"}
HTTP 201

GET http://localhost:8000/notes
HTTP 200
