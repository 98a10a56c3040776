# @run web: amqp-publish -u amqp://shop:secret@broker -r credits -p -b '{"event": "evt_8f3k27", "cents": 500}'
