"""Serves one request at a time, and connects to PostgreSQL for each without a timeout. It ends if its first connection fails."""

import ctypes
import http.server
import sys

libpq = ctypes.CDLL("libpq.so.5")
libpq.PQconnectdb.restype = ctypes.c_void_p


def can_connect():
    connection = ctypes.c_void_p(libpq.PQconnectdb(b"sslmode=disable gssencmode=disable"))
    status = libpq.PQstatus(connection)
    libpq.PQfinish(connection)
    return status == 0


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if can_connect() else 503)
        self.send_header("content-length", "0")
        self.end_headers()


if not can_connect():
    sys.exit("error: connection refused")
http.server.HTTPServer(("", 8000), Handler).serve_forever()
