"""The client of one group that only waits, as for a long query or a notification. It has no timeout and no keepalives."""
import socket
import struct
import threading

from lab import now
from lab.clock import Event
from lab.rtnl import enter_namespace

RETRY_DELAY = 0.2
TCPI_BYTES_ACKED = 120  # its offset in struct tcp_info


def count_acknowledged(connection):
    return struct.unpack_from("Q", connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 256), TCPI_BYTES_ACKED)[0]


class Waiter:
    """`current` is (time of its opening, socket) of the connection that waits, or None. A new one follows when the server ends it."""

    def __init__(self, machine, workload):
        self.machine, self.workload, self.current = machine, workload, None
        self.ends = Event()
        threading.Thread(target=self.run, daemon=True).start()
        machine.lab.stopping.append(self.stop)

    def run(self):
        enter_namespace(self.machine.netns_path)
        while not self.ends.wait(RETRY_DELAY):
            try:
                with self.workload.begin_waiting() as connection:
                    self.current = now(), connection
                    while not self.ends.is_set() and connection.recv(4096):
                        pass
            except OSError:
                pass
            self.current = None

    def stop(self):
        self.ends.set()
        self.reconnect()

    def reconnect(self):
        current = self.current
        try:
            if current:
                current[1].shutdown(socket.SHUT_RDWR)
        except OSError:
            pass

    def has_waited_since(self, time):
        current = self.current
        return bool(current) and current[0] < time

    def is_forgotten(self, wait):
        """Whether the connection waits although no server has it any more. To find out, it sends one byte, which only a server with the
        connection acknowledges. `wait(condition, seconds)` waits for that. The waiter then connects again."""
        current = self.current
        if not current:
            return False
        try:
            with current[1].dup() as connection:
                before = count_acknowledged(connection)
                connection.send(b"\n")
                wait(lambda: count_acknowledged(connection) > before or self.current is not current, 5)
                return count_acknowledged(connection) == before
        except OSError:
            return False  # It has just been reset.
        finally:
            self.reconnect()
