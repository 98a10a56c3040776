post() { curl -sS -H Content-Type:application/json "localhost:8000/$1" -d "$2"; }
post cases '{"title": "no light"}'
post cases/1/title '{"title": "no light at all"}'
post cases/1/calls '{}'
post cases/1/send '{}'
post tickets '{}'
post events '{"id": "evt_7c41f09b", "cents": 500}'
