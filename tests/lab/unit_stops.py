"""What the lab and the unmodified machines share to test a database's unit: commits that wait, and marker variables.

As a program, `unit_stops.py ENGINE HOST USER` commits a row on each of five connections, and prints the outcomes. Unlike a
databases.Writer, it ignores warnings, as applications do."""
import contextlib
import os
import random
import subprocess
import sys
import threading

import databases

CLIENTS = 5
# A traced process receives no signal until its tracer exits.
TRACER = "import ctypes, sys; print(ctypes.CDLL(None).ptrace(0x4206, int(sys.argv[1]), 0, 0), flush=True); sys.stdin.read()"
KEEP_HAVEND_DOWN = """mkdir -p /run/systemd/system/havend.service.d
printf '[Service]\\nRestart=no\\n' >/run/systemd/system/havend.service.d/down.conf; systemctl daemon-reload
systemctl kill -s KILL havend || true"""
# systemd reads the file as root. With these variables, the dynamic loader of each process writes a file that names its program.
PLANT_MARKER = """install -d -o {user} /run/marker; install -d -m 1777 /run/marker/loader
printf '[Service]\\nEnvironmentFile=-/run/marker/variables\\n' >/etc/systemd/system/{unit}.d/marker.conf; systemctl daemon-reload
printf 'MARK=1\\nLD_DEBUG=files\\nLD_DEBUG_OUTPUT=/run/marker/loader/process\\n' |
    setpriv --reuid {user} tee /run/marker/variables >/dev/null"""
MARKED_ROOT_PROCESSES = "find /run/marker/loader -type f -user root | xargs -r grep -l /haven || true"
# The drop-in of release 0.5.0
EARLIER_DROP_IN = """sed -i -e 's,[^ =-]*/haven-unit-env ,,' -e 's/^ExecCondition=+*/ExecCondition=+/' -e '/^KillMode=/d' \\
    -e '/^RestartKillSignal=/d' -e 's/^KillSignal=.*/KillSignal={signal}/' \\
    /etc/systemd/system/{unit}.d/zz-haven.conf; systemctl daemon-reload"""


class WaitingCommits:
    """Commits at a primary that no replica confirms."""

    def __init__(self, writer, host):
        from lab import wait_for
        self.wait_for = wait_for
        self.process = writer.machine.start("commits.%d" % next(databases.Writer.made), sys.executable, os.path.abspath(__file__),
                                            writer.engine, host, writer.more.get("user", ""))
        wait_for(lambda: "sent" in self.process.output(), 60, self.process.output, 0.05)
        assert self.process.output().split() == ["sent"], "the commits do not wait"

    def assert_all_fail(self):
        self.wait_for(lambda: not self.process.alive(), 120, self.process.output, 0.2)
        assert self.process.output().split() == ["sent"] + ["failed"] * CLIENTS, self.process.output()


@contextlib.contextmanager
def signals_delayed(pid):
    """Makes a server's main process slower than its children, as a busy machine does by chance."""
    with subprocess.Popen([sys.executable, "-c", TRACER, str(pid)], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as tracer:
        assert tracer.stdout and tracer.stdout.readline() == b"0\n"
        yield


def commit(engine, connection):
    try:
        number = -random.randrange(2, 1 << 31)  # A failed commit can take effect if the same primary returns.
        connection.cursor().execute("insert into %shaven_rows values (%d)" % ("" if engine.port == 5432 else "haven_rows.", number))
        connection.commit()
        os.write(1, b"committed\n")
    except engine.errors:
        os.write(1, b"failed\n")


def main():
    engine = databases.ENGINES[sys.argv[1]](sys.argv[2], user=sys.argv[3])
    threads = [threading.Thread(target=commit, args=(engine, engine.connect())) for _ in range(CLIENTS)]
    for thread in threads:
        thread.start()
    threads[-1].join(1)
    os.write(1, b"sent\n")


if __name__ == "__main__":
    main()
