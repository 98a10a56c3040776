POST http://localhost:8000/top-ups
{"cents": 50}

POST http://localhost:8000/payments
Authorization: Bearer made-up
{"cents": 5}

POST http://localhost:8000/notes
{"text": "green tea"}
