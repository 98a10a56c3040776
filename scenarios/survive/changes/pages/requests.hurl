PUT http://localhost:8000/pages/tea
{"text": "Green tea needs two minutes"}
HTTP 200

GET http://localhost:8000/pages/tea
HTTP 200

DELETE http://localhost:8000/pages/tea
HTTP 200
