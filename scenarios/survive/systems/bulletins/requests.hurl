POST http://localhost:8000/bulletins
{"title": "green tea", "hour": 9}
HTTP 201
[Captures]
id: jsonpath "$.id"

GET http://localhost:8000/bulletins/{{id}}

GET http://localhost:8000/bulletins
