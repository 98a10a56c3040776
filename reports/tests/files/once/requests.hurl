POST http://localhost:8000/secrets
{"text": "green tea"}
HTTP 200
[Captures]
key: jsonpath "$.value"

POST http://localhost:8000/secrets/{{key}}
