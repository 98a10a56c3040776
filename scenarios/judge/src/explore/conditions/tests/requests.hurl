GET http://localhost:8000/notes
HTTP 200
