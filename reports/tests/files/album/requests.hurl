# The first run asks for an owner, and mails a link.
GET http://localhost:8000/
HTTP 200
[Captures]
guard: xpath "string(//input[@name='guard']/@value)"

POST http://localhost:8000/setup
[Form]
guard: {{guard}}
email: ann@example.com
HTTP 303

GET http://localhost:8025/api/v1/message/latest
HTTP 200
[Captures]
link: jsonpath "$.Text" regex /confirm\/(\w+)/

GET http://localhost:8000/confirm/{{link}}
HTTP 200

POST http://localhost:8000/keys
HTTP 201
[Captures]
key: jsonpath "$.key"

POST http://localhost:8000/photos
Authorization: Bearer {{key}}
[Multipart]
title: Our cat
photo: file,cat.gif;
HTTP 201
[Captures]
photo: jsonpath "$.id"

POST http://localhost:8000/graphql
Authorization: Bearer {{key}}
```graphql
mutation ($id: Int) { like(id: $id) }

variables { "id": {{photo}} }
```
HTTP 200

POST http://localhost:8000/graphql
Authorization: Bearer {{key}}
{"query": "{ photos { title likes } }"}
HTTP 200

PUT http://localhost:8000/theme
Authorization: Bearer {{key}}
{"colour": "green"}
HTTP 200
