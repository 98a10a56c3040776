POST http://localhost:8000/books
{"title": "Green tea"}
HTTP 200
[Captures]
book: jsonpath "$.id"

POST http://localhost:8000/titles
{"id": "{{book}}", "title": "Black tea"}

POST http://localhost:8000/loans
{"id": "{{book}}"}
