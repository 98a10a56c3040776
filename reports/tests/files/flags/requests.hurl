POST http://localhost:8000/flags
{"name": "new-checkout"}
HTTP 200

POST http://localhost:8000/flags
{"name": "quick-payment"}
HTTP 200

POST http://localhost:8000/flags/quick-payment/parents
{"parent": "new-checkout"}
HTTP 200

POST http://localhost:8000/flags/quick-payment/unlink
{}
HTTP 200

POST http://localhost:8000/flags/new-checkout/archive
{}
HTTP 200
