"""haven-bgp against a scripted control socket, for the replies that a real daemon does not give on demand. The lab has the real ones."""
import contextlib
import os
import socket
import subprocess
import tempfile
import threading

import pytest

GREETING = [b"0001 BIRD 2.0.12 ready.\n", b"0016 Access restricted\n"]
ROUTE = b"1007-Table master4:\n 192.0.2.1/32 unicast [k 1:00] * (200)\n1008-\tType: %s univ\n1012-\tBGP.med: %d\n0000 \n"
OWN, NONE, REFUSED = ROUTE % (b"inherit", 7), b"8001 Network not found\n", b"9001 No valid tables\n"


def protocols(**states):
    return b"".join(b"1002-%s BGP --- up\n1006-  Channel ipv4\n     State:    %s\n" % (name.encode(), state.encode())
                    for name, state in states.items()) + b"0000 \n"


def serve(listener, replies, greets):
    with contextlib.suppress(OSError), listener.accept()[0] as peer:
        for number, reply in enumerate(replies):
            if (number or not greets) and not peer.recv(4096):
                return
            peer.sendall(reply)


def report(replies, daemon="bird", sessions=""):
    """The lines of the report: contact, cause, IPv4 sessions up and down, IPv6 sessions up and down, routes."""
    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_UNIX) as listener:
        path = os.path.join(directory, "ctl")
        listener.bind(path)
        listener.listen()
        threading.Thread(target=serve, args=(listener, replies, daemon == "bird"), daemon=True).start()
        done = subprocess.run([os.environ["HAVEN_BGP"], daemon, path, sessions, "0", "192.0.2.1=7"], capture_output=True, text=True,
                              timeout=60, check=True)
    return done.stdout.split("\n")[:7]


@pytest.mark.parametrize("first, second, state", [
    (OWN, OWN, "+"), (OWN, NONE, "p"), (NONE, NONE, "-"), (OWN, ROUTE % (b"inherit", 8), "m"), (ROUTE % (b"BGP", 7), NONE, "-")])
def test_the_exports_of_all_sessions_are_combined(first, second, state):
    assert report([*GREETING, protocols(a="UP", b="DOWN", c="UP"), first, second]) == ["o", "", "a, c", "b", "", "", state]


def test_only_the_selected_sessions_count():
    assert report([*GREETING, protocols(a="UP", ab="DOWN")], sessions="ab,other") == ["o", "", "", "ab", "", "", "-"]


def test_a_session_that_ends_during_a_query_is_no_error():
    replies = [*GREETING, protocols(a="UP", b="UP"), REFUSED, protocols(a="DOWN", b="UP"), OWN]
    assert report(replies) == ["o", "", "b", "a", "", "", "+"]


@pytest.mark.parametrize("daemon, replies, contact, cause", [
    ("bird", [*GREETING, *[protocols(a="UP"), REFUSED] * 3], "e", "refused a query: No valid tables"),
    ("bird", [b"SSH-2.0-\x1b[2J\n"], "e", "malformed line"),
    ("bird", [*GREETING, b"1002-" + b"x" * 10000], "e", "malformed line"),
    ("bird", [*GREETING, protocols(**{"a'b": "UP"})], "e", "unsupported name"),
    ("bird", [*GREETING, protocols(**{"s%d" % i: "UP" for i in range(200)})], "e", "select some with 'bgp-sessions'"),
    ("bird", [*GREETING, b"1002-a BGP --- up\n"], "d", "closed its control socket"),
    ("frr", [b"% Unknown command\n\0\0\0\2"], "e", "Unknown command"),
    ("frr", [b"x" * 2000000], "e", "Message too long"),
], ids=range(8))
def test_a_bad_reply_is_never_a_session(daemon, replies, contact, cause):
    lines = report(replies, daemon)
    assert lines[0] == contact and cause in lines[1] and lines[1].isprintable() and not any(lines[2:])
