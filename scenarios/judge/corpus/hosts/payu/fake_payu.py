"""PayU for confirm.sh. One answer serves as a token and as a new order."""

import json
from http.server import BaseHTTPRequestHandler, HTTPServer

ANSWER = {"access_token": "token", "status": {"statusCode": "SUCCESS"}, "orderId": "WZHF5FFDRJ", "redirectUri": "/pay"}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(ANSWER).encode())


HTTPServer(("127.0.0.1", 80), Handler).serve_forever()
