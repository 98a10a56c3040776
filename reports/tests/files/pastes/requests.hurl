POST http://localhost:8000/
HTTP 200
[Captures]
name: body

GET http://localhost:8000/{{name}}
