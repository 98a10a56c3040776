# @run worker: python3 -S /app/orders.py send tea
