"""A web server whose behavior a test controls: `pages.py PORT FILE`. Each request reads FILE, which may be missing.

    2.5           answers after so many seconds
    maintenance   answers with status 503 and Retry-After, as WordPress does during an update
    error         answers with status 500
    hang          accepts connections, and never answers
    hang-once     as `hang`, for one request"""
import http.server
import socketserver
import sys
import time
from pathlib import Path


class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        control = Path(sys.argv[2])
        mode = control.read_text(encoding="ascii") if control.exists() else ""
        if mode == "hang-once":
            control.unlink(missing_ok=True)
        if mode.startswith("hang"):
            self.rfile.read()
            return
        if mode[:1].isdigit():
            time.sleep(float(mode))
        self.send_response({"maintenance": 503, "error": 500}.get(mode, 200))
        if mode == "maintenance":
            self.send_header("Retry-After", "600")
        self.end_headers()
        self.wfile.write(b"backend")

    def log_message(self, *_):
        pass


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128

    def handle_error(self, *_):
        """Health checks close connections early."""


def set_mode(path, mode):
    new = Path(str(path) + ".new")
    new.write_text(mode, encoding="ascii")
    new.replace(path)


if __name__ == "__main__":
    Server(("", int(sys.argv[1])), Page).serve_forever()
