"""The version and revision that haven(8) reports, and its advice when a havend of another release is running."""
import json
import os
import socket
import threading

import haven_test
from haven_test import VERSION, haven

daemon = haven_test.daemon


class Other:
    """A havend that answers to all with one line, as one of another release does."""

    def __init__(self, path, answer):
        self.path, self.answer = str(path), (json.dumps(answer) + "\n").encode()

    def __enter__(self):
        self.server = socket.socket(socket.AF_UNIX)
        self.server.bind(self.path)
        self.server.listen()
        threading.Thread(target=self.serve, daemon=True).start()
        return self.path

    def serve(self):
        while True:
            try:
                client, _ = self.server.accept()
            except OSError:
                return
            with client:
                client.recv(65536)
                client.sendall(self.answer)

    def __exit__(self, *_):
        self.server.shutdown(socket.SHUT_RDWR)
        self.server.close()


def test_the_release_is_the_same_everywhere(daemon):
    with open(os.environ["HAVEN_REVISION_H"], encoding="ascii") as f:
        revision = f.read().split('"')[1]
    installed = f"haven {VERSION} (revision {revision})\n" if revision else f"haven {VERSION}\n"
    assert haven("--version").stdout == f"haven {VERSION}\n"
    assert haven("version").stdout == installed
    assert haven("version", path=daemon).stdout == f"{installed}havend {VERSION}\n"


def test_the_revision_of_the_running_havend_is_shown(daemon, tmp_path):
    view = {**json.loads(haven("status", "--json", path=daemon).stdout), "revision": "0123456789ab-dirty"}
    with Other(tmp_path / "1", {"ok": True, "view": view, "version": VERSION}) as path:
        assert haven("version", path=path).stdout.endswith(f"\nhavend {VERSION} (revision 0123456789ab-dirty)\n")
        assert json.loads(haven("status", "--json", path=path).stdout)["revision"] == "0123456789ab-dirty"


def test_a_havend_of_another_release_is_named_with_what_to_do(daemon, tmp_path):
    cure = f"haven {VERSION} is installed; run 'haven restart' to switch to the installed version without moving any group"
    view = json.loads(haven("status", "--json", path=daemon).stdout)
    with Other(tmp_path / "1", {"ok": True, "view": view, "version": "0.0.9"}) as path:
        assert haven("version", path=path).stdout.endswith(f"\nhavend 0.0.9\nhavend 0.0.9 is running, but {cure}\n")
        assert haven("status", path=path).stdout.endswith(f"\n\nhavend 0.0.9 is running, but {cure}\n")
        assert json.loads(haven("status", "--json", path=path).stdout) == view
    with Other(tmp_path / "2", {"ok": False, "error": "unknown command 'drain'", "code": "unknown-command", "version": "0.0.9"}) as path:
        refused = haven("drain", "10.0.0.1", path=path)
        assert refused.returncode == 1 and f"(havend 0.0.9 is running, but {cure})" in refused.stderr
    with Other(tmp_path / "3", {"ok": False, "error": "web cannot move: beta is offline"}) as path:
        assert haven("stop", "web", path=path).stderr == "haven: web cannot move: beta is offline\n"
