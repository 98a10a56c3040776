# Twelve services with links of all lengths, for the picture on a survey's page. Nothing restarts `inventory`.
x-service: &service
  image: python:3.11-slim
  command: python3 -S /service.py
  volumes: ["./service.py:/service.py"]
  expose: ["8000"]
  restart: unless-stopped
services:
  gateway: { <<: *service, environment: { CALLS: accounts catalog checkout audit }, ports: ["8000:8000"] }
  accounts: { <<: *service, environment: { CALLS: database audit } }
  catalog: { <<: *service, environment: { CALLS: search recommendations database } }
  checkout: { <<: *service, environment: { CALLS: accounts inventory payments shipping database } }
  recommendations: { <<: *service, environment: { CALLS: search } }
  search: { <<: *service }
  inventory: { <<: *service, environment: { CALLS: database }, restart: "no" }
  payments: { <<: *service, environment: { CALLS: ledger audit } }
  shipping: { <<: *service, environment: { CALLS: inventory } }
  ledger: { <<: *service, environment: { CALLS: database } }
  audit: { <<: *service }
  database: { <<: *service }
