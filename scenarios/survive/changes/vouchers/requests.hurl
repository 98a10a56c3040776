POST http://localhost:8000/vouchers
{"code": "spring-sale"}
HTTP 201

POST http://localhost:8000/redemptions
{"code": "spring-sale"}
HTTP 200
