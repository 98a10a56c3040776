FROM python:3.11-slim
COPY app /app
CMD ["python3", "-S", "/app/server.py", "/data/errands.db", "0.0.0.0:8000"]
