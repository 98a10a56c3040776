PUT http://localhost:8000/products/1
{"title":"green tea"}

GET http://localhost:8000/products/1
