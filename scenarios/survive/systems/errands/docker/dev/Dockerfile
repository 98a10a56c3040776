FROM python:3.11-slim
COPY app /app
CMD ["python3", "-X", "dev", "/app/server.py", ":memory:", "0.0.0.0:8000"]
