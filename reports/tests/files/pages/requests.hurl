POST http://localhost:8000/index?action=create
{"text": "green"}
HTTP 200
[Captures]
version: jsonpath "$.version"

POST http://localhost:8000/index?action=edit
{"text": "black", "version": {{version}}}
HTTP 200

GET http://localhost:8000/index
HTTP 200
