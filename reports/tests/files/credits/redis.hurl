# @run broker: redis-cli rpush credits '{"event": "evt_8f3k27", "cents": 500}'
