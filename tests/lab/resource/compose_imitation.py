#!/usr/bin/python3
"""Imitates Docker 26 and Compose 1.29 for a project with one service, because no supported distribution has that pair. The name of the
program selects the role. The role `watch` runs haven's watcher, and prints its reports."""
import http.server
import json
import os
import pathlib
import signal
import socket
import socketserver
import subprocess
import sys
import time

CONTAINER = pathlib.Path("/var/container")  # "ID STATUS"
FAILURE = "ERROR: for web  'ContainerConfig'\nTraceback (most recent call last):\nKeyError: 'ContainerConfig'"


class Engine(http.server.BaseHTTPRequestHandler):
    def log_message(self, *unused):
        pass

    def reply(self, body):
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + (b"" if body is None else json.dumps(body).encode()))

    def do_GET(self):
        name, status = CONTAINER.read_text().split() if CONTAINER.exists() else (None, None)
        if self.path == "/events":
            self.reply(None)
            while not self.server.is_stopping:
                time.sleep(0.05)
        elif self.path.startswith("/containers/json"):
            self.reply([{"Id": name}] if name else [])
        elif self.path.startswith("/containers/"):
            self.reply({"Id": name, "Image": "sha256:" + "a" * 64, "Config": {"Labels": {"com.docker.compose.service": "web"}},
                        "State": {"Running": status == "running", "Status": status, "Pid": os.getpid()}})
        else:
            self.reply({"DockerRootDir": "/var/docker"})

    def do_DELETE(self):
        CONTAINER.unlink()
        self.reply(None)


def run_engine():
    """As dockerd does, closes its sockets some time before it exits."""
    server = socketserver.ThreadingUnixStreamServer("", Engine, bind_and_activate=False)
    server.socket, server.is_stopping, server.daemon_threads = socket.socket(fileno=3), False, True

    def stop(*unused):
        server.socket.close()
        server.is_stopping = True
        time.sleep(1)
        os._exit(0)
    signal.signal(signal.SIGTERM, stop)
    server.serve_forever()


def run_compose():
    if "config" in sys.argv:
        print(json.dumps({"services": {"web": {"image": "web"}}}))
    elif not CONTAINER.exists():
        CONTAINER.write_text("new running")
    elif "--no-recreate" in sys.argv:
        CONTAINER.write_text("outdated running")
    else:
        sys.exit(FAILURE)


def run_watcher():
    ours, its = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    subprocess.Popen(["sh", "-c", 'exec "$0" watch shop /var/cache.json /var/shop/compose.yaml 3<&0', sys.argv[1]], stdin=its)
    its.close()
    ours.send(sys.argv[2].encode())
    while report := ours.recv(65536):
        print(report.decode(), flush=True)


if __name__ == "__main__":
    {"dockerd": run_engine, "docker-compose": run_compose, "watch": run_watcher}[os.path.basename(sys.argv[0])]()
