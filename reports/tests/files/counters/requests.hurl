POST http://localhost:8000/plain
{"name": "ann"}
HTTP 200
