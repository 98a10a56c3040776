POST http://localhost:8000/notes
{"title":"green tea"}

GET http://localhost:8000/notes
