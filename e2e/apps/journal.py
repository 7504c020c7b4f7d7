"""Stores each entry of /write/ID in four places that no setting declares, and lists at /read those that all of them have.

Without index.json, several processes can run it.
"""
import http.server, json, os, sqlite3

VERSION = open("VERSION").read()
if VERSION == "broken":
    raise SystemExit("this release is broken")
db = sqlite3.connect("journal.db", isolation_level=None, timeout=30)
db.execute("pragma journal_mode=wal")
db.execute("create table if not exists entries (id text, folder text)")
index = json.load(open("index.json")) if os.path.exists("index.json") else None


def write(entry):
    folder = "by-release-" + VERSION  # so that each release has data that is not kept yet
    for name in ("public/uploads", folder):
        os.makedirs(name, exist_ok=True)
        open(f"{name}/{entry}", "w").close()
    db.execute("insert into entries values (?, ?)", (entry, folder))
    if index is None:
        return "stored"
    index.append(entry)
    with open("index.json.tmp", "w") as file:
        json.dump(index, file)
    os.replace("index.json.tmp", "index.json")
    return "stored"


def read():
    rows = {entry for entry, folder in db.execute("select * from entries") if os.path.exists(f"{folder}/{entry}")}
    return " ".join(["entries", *rows.intersection(rows if index is None else index, os.listdir("public/uploads") if rows else [])])


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = (write(self.path[7:]) if self.path.startswith("/write/") else read()).encode()
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args):
        pass


class Server(http.server.socketserver.TCPServer):
    allow_reuse_address = True


Server(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
