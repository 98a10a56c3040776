POST http://localhost:8000/wallets
{"cents": 100}
HTTP 201
[Captures]
wallet: jsonpath "$.id"

POST http://localhost:8000/wallets/{{wallet}}/deposits
{"cents": 5}
