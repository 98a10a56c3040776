# +1 row in redis.order:*; +1 POST /charges to pay.example.com
POST http://localhost:8000/orders
accept: application/json, */*;q=0.8
{"item":"w001mark"}
HTTP 201
