GET http://localhost:8000/
HTTP 200
[Captures]
style: regex /href="\/([^"]+)"/

GET http://localhost:8000/{{style}}
HTTP 200

POST http://localhost:8000/users
{"name": "Ann Lee"}
HTTP 201

POST http://localhost:8000/notes
{"title": "Groceries", "body": "Tea and milk"}
HTTP 201
[Captures]
note: jsonpath "$.id"

POST http://localhost:8000/notes/{{note}}/tags
{"name": "home"}
HTTP 201

PUT http://localhost:8000/notes/{{note}}
{"title": "Groceries", "body": "Tea, milk and bread"}
HTTP 200

GET http://localhost:8000/notes/{{note}}
HTTP 200

GET http://localhost:8000/notes?tags=home,work
HTTP 200
