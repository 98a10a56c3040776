# @timer 15s
POST http://localhost:8000/reminders
HTTP 200

# @run web: python3 -S /app/app.py report
