POST http://localhost:8000/tasks
{"title": "Write the report"}
HTTP 201
[Captures]
task: jsonpath "$.id"

POST http://localhost:8000/tasks
{"title": "Book a room"}
HTTP 201

PUT http://localhost:8000/tasks/{{task}}/assignee
{"name": "Ann Lee"}
HTTP 200

POST http://localhost:8000/tasks/{{task}}/done
HTTP 200

GET http://localhost:8000/tasks/{{task}}
HTTP 200

GET http://localhost:8000/tasks
HTTP 200
