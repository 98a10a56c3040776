POST http://localhost:8000/contacts
{"address": "ann@example.com"}

GET http://localhost:8000/contacts
