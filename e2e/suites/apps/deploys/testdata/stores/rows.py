"""Keeps rows in SQLite in WAL mode, with one connection that is never closed: the newest rows are in the log alone."""
import fcntl
import http.server
import os
import sqlite3
import time

with open("VERSION", encoding="utf-8") as version:
    if version.read().endswith("breaks-rows"):
        raise SystemExit("no settings")
os.makedirs("rows", exist_ok=True)
db = sqlite3.connect("rows/app.db", timeout=30, isolation_level=None)
with open("VERSION", encoding="utf-8") as turn:
    fcntl.flock(turn, fcntl.LOCK_EX)  # the switch to WAL does not wait for a worker that starts at the same time
    db.execute("pragma journal_mode = wal")
    db.execute("create table if not exists rows (text text)")


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = "saved"
        if self.path == "/":
            body = " ".join(row[0] for row in db.execute("select text from rows"))
        else:
            time.sleep(0.04)
            db.execute("insert into rows values (?)", [self.path[1:]])
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_: object) -> None:
        pass


http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
