POST http://localhost:8000/posts
{"title": "green tea"}
HTTP 200
[Captures]
slug: jsonpath "$.slug"

PUT http://localhost:8000/posts/{{slug}}
{"title": "black tea"}

GET http://localhost:8000/posts/{{slug}}

DELETE http://localhost:8000/posts/{{slug}}

POST http://localhost:8000/pins
{}
