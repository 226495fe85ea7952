"""haven-data-copy brings a MariaDB's data to a node that has none; here without a server."""
import os
import socket
import subprocess

import pytest

from data_nodes import PROGRAM, SECRET, free_ports

COPY = os.path.join(os.path.dirname(PROGRAM), "haven-data-copy")
pytestmark = pytest.mark.skipif(not os.path.exists(COPY), reason="haven-data-copy is not built")


def test_strangers_call_where_a_copy_is_awaited(tmp_path):
    """Clients know the port: they are told at once that no server is there, and the owner's turn does not wait for theirs."""
    pymysql = pytest.importorskip("pymysql")
    (port,), unpack, data = free_ports(1), tmp_path / "mbstream", tmp_path / "data"
    unpack.write_text("#!/bin/sh\ncat >$3/got\n")
    unpack.chmod(0o755)
    data.mkdir()

    def start(*words):
        return subprocess.Popen([COPY, *map(str, words)], env={"HAVEN_COPY": SECRET}, stdout=subprocess.PIPE, text=True)

    with start("receive", "127.0.0.1", port, data, "keep", unpack, "/bin/true") as receiver:
        assert receiver.stdout.readline() == "the transfer begins as soon as the primary connects to this replica\n"
        strangers = [socket.create_connection(("127.0.0.1", port)) for _ in range(3)]
        strangers[1].sendall(b"GET / HTTP/1.1\r\nHost: localhost\r\n")  # less than the owner says
        strangers[2].sendall(b"x" * 1000)
        with pytest.raises(pymysql.err.OperationalError, match="1053"):
            pymysql.connect(host="127.0.0.1", port=port)
        with start("send", "127.0.0.1", port, data, "/bin/echo", "all of it") as sender:
            assert sender.wait(20) == 0, sender.stdout.read()
        assert receiver.wait(20) == 0, receiver.stdout.read()
    assert (data / ".haven" / "new" / "got").read_text() == "all of it\n"
    for s in strangers:
        s.close()
