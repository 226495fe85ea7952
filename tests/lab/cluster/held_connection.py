"""A server and a client that keep one TCP connection open."""

SERVER = """import socket
for connection in iter(socket.create_server(("", 7400)).accept, None):
    while data := connection[0].recv(1):
        connection[0].sendall(data)
"""
CLIENT = """import socket, sys, time
connection = socket.create_connection((sys.argv[1], 7400), 30)
while connection.sendall(b".") or connection.recv(1):
    print(".", end="", flush=True)
    time.sleep(0.05)
"""
