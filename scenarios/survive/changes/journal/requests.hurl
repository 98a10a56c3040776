POST http://localhost:8000/owner
{"name": "alice"}
HTTP 201

GET http://localhost:8000/owner
HTTP 200
