POST http://localhost:8000/comments
{"text": "green tea"}

GET http://localhost:8000/total
