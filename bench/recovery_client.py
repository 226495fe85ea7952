"""The client of the recovery benchmark: `recovery_client.py ADDRESS INTERVAL COUNT PATIENCE STATUS...` requests a page COUNT times.

Prints a line for each request: when it began, and 1 if it was answered with a STATUS within PATIENCE seconds, or else 0. Requests
overlap, so that one that times out does not delay the next."""
import os
import socket
import sys
import threading
import time

TIMEOUT = 0.9  # seconds; a retransmitted SYN, which follows after 1 s, must not rescue a request


def request(address: str, patience: float, statuses: list[str]) -> None:
    began = time.clock_gettime(time.CLOCK_BOOTTIME)
    try:
        with socket.create_connection((address, 80), TIMEOUT) as connection:
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            connection.settimeout(patience)
            served = connection.recv(4096)[9:12].decode("latin-1") in statuses
    except OSError:
        served = False
    os.write(1, b"%.3f %d\n" % (began, served))


if __name__ == "__main__":
    for _ in range(int(sys.argv[3])):
        threading.Thread(target=request, args=(sys.argv[1], float(sys.argv[4]), sys.argv[5:])).start()
        time.sleep(float(sys.argv[2]))
