POST http://localhost:8000/orders
{"cents": 500}
HTTP 201

# @callback POST /charges
# @capture charge: jsonpath "$.answer.id"
# @capture order: jsonpath "$.request.reference"
POST http://localhost:8000/events/paid
{"charge": "{{charge}}", "order": {{order}}}
HTTP 200

# @callback POST /charges
POST http://localhost:8000/events/refunded
{"charge": "{{charge}}", "order": {{order}}}
HTTP 200
