FROM python:3
RUN pip install redis==8.2.1
COPY adapter.py .
CMD ["python3", "adapter.py"]
