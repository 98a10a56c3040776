POST http://localhost:8000/authors
{"name": "Jane Austen"}
HTTP 201
[Captures]
author: jsonpath "$.id"

POST http://localhost:8000/authors/{{author}}/books
{"title": "Emma", "year": 1815}
HTTP 201
[Captures]
book: jsonpath "$.id"

POST http://localhost:8000/authors/{{author}}/books
{"title": "Persuasion", "year": 1817}
HTTP 201

POST http://localhost:8000/books/{{book}}/lend
{"borrower": "Ann Lee"}
HTTP 200

GET http://localhost:8000/books/{{book}}
HTTP 200

GET http://localhost:8000/authors/{{author}}
HTTP 200
