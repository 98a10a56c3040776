PUT http://localhost/print
{"copies": 3}
HTTP 204
