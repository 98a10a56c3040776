# Two people are invited. Then the line of the crontab, which each machine has, sends their mails.
POST http://localhost:8000/invitations
{"email": "ada@example.com"}
HTTP 201

POST http://localhost:8000/invitations
{"email": "bob@example.com"}
HTTP 201

GET http://localhost:8000/outbox
HTTP 200

# @run api: python3 -m django send_mail

GET http://localhost:8000/outbox
HTTP 200
