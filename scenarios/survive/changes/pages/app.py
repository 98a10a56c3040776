"""Pages that are kept in files and served from memory, each with a copy in the attic that no request reads."""

import gzip
import os
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

PAGES, ATTIC = Path("/data/pages"), Path("/data/attic")


def store(path: Path, content: bytes) -> None:
    draft = path.with_name("draft")
    with draft.open("wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    draft.rename(path)
    folder = os.open(path.parent, os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.answer(TEXTS.get(Path(self.path).name))

    def do_PUT(self) -> None:
        name, text = Path(self.path).name, self.rfile.read(int(self.headers["content-length"]))
        store(ATTIC / f"{name}.gz", gzip.compress(text))
        store(PAGES / name, text)
        TEXTS[name] = text
        self.answer(b"")

    def do_DELETE(self) -> None:
        name = Path(self.path).name
        (PAGES / name).unlink(missing_ok=True)
        self.answer(TEXTS.pop(name, None))

    def answer(self, body: bytes | None) -> None:
        self.send_response_only(404 if body is None else 200)
        self.send_header("content-length", str(len(body or b"")))
        self.end_headers()
        self.wfile.write(body or b"")


PAGES.mkdir(exist_ok=True)
ATTIC.mkdir(exist_ok=True)
TEXTS = {page.name: page.read_bytes() for page in PAGES.iterdir()}
HTTPServer(("", 8000), Handler).serve_forever()
