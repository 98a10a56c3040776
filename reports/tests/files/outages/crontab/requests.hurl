POST http://localhost:8000/jobs
{"name":"morning news","cron":"0 9 * * *"}

GET http://localhost:8000/jobs
