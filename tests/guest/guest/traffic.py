"""The programs at both ends of a director (directors.py).

    traffic.py serve NAME PORT    answers with NAME; /stream never ends; while /run/sick exists, other paths have status 500
    traffic.py client ADDRESS SOCKET SOURCE...    carries out the calls of Client's methods that arrive on the Unix socket"""
import asyncio
import collections
import contextlib
import itertools
import json
import os
import sys
import time

ERRORS = (OSError, EOFError)


async def serve(name, port):
    async def answer(reader, writer):
        with contextlib.suppress(*ERRORS), contextlib.closing(writer):
            while True:
                request = await reader.readuntil(b"\r\n\r\n")
                if b" /stream " in request:
                    writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
                    for number in itertools.count():
                        writer.write(b"%d %f %s\n" % (number, time.time(), b"x" * 1000))
                        await writer.drain()
                        await asyncio.sleep(0.5)
                status = 500 if os.path.exists("/run/sick") else 200
                writer.write(b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%s\n" % (status, len(name) + 1, name.encode()))
                if b" HTTP/1.0\r\n" in request:  # keepalived's check reads until the connection ends.
                    return

    await (await asyncio.start_server(answer, "0.0.0.0", port, backlog=1024)).serve_forever()


class Connection:
    def __init__(self, reader, writer):
        self.reader, self.writer = reader, writer
        self.server = self.receiving = None
        self.sent_at = 0

    async def get(self, path="/"):
        self.writer.write(b"GET %s HTTP/1.1\r\nHost: shop\r\n\r\n" % path.encode())
        await self.reader.readuntil(b"\r\n\r\n")

    async def ask(self):
        await self.get()
        self.server = (await self.reader.readuntil()).decode().strip()
        return self.server

    async def receive(self):
        with contextlib.suppress(*ERRORS):
            for expected in itertools.count():
                number, sent_at, _ = (await self.reader.readuntil()).split()
                assert int(number) == expected
                self.sent_at = float(sent_at)

    async def continues(self):
        """A download must deliver data that the server has sent after this call."""
        since = time.time()
        if not self.receiving:
            await self.ask()
        while self.receiving and self.sent_at < since:
            if self.receiving.done():
                raise EOFError
            await asyncio.sleep(0.1)


class Client:
    """The lasting connections come from the first half of the source addresses. The others are for short requests."""

    def __init__(self, address, sources):
        self.address = address
        self.sources, self.visitors = itertools.cycle(sources[:len(sources) // 2]), sources[len(sources) // 2:]
        self.connections = {"downloads": [], "sessions": []}
        self.answers, self.loop, self.is_looping = collections.Counter(), None, False

    async def connect(self, source):
        return Connection(*await asyncio.open_connection(self.address, 80, local_addr=(source, 0)))

    async def open(self, downloads, sessions):
        """Opens connections until there are so many."""
        while len(self.connections["sessions"]) < sessions:
            await self.request(next(self.sources), keep=True)
        while len(self.connections["downloads"]) < downloads:
            c = await self.connect(next(self.sources))
            await c.ask()
            await c.get("/stream")
            c.receiving = asyncio.create_task(c.receive())
            self.connections["downloads"].append(c)

    async def close(self):
        for some in self.connections.values():
            while some:
                some.pop().writer.transport.abort()

    async def request(self, source, keep=False, seconds=20):
        """Returns the server's name, or that of the error."""
        try:
            async with asyncio.timeout(seconds):
                c = await self.connect(source)
                await c.ask()
        except ERRORS as error:
            return type(error).__name__
        if keep:
            self.connections["sessions"].append(c)
        else:
            c.writer.close()
        return c.server

    async def visit(self, seconds=20):
        return await asyncio.gather(*(self.request(source, seconds=seconds) for source in self.visitors))

    async def verify(self, seconds, server=None):
        """Counts the connections, or those of one server, that are "alive", "reset" and "hung". Only the first stay open."""
        async def outcome(kind, c):
            try:
                await asyncio.wait_for(c.continues(), seconds)
                return kind + " alive"
            except ERRORS as error:
                self.connections[kind].remove(c)
                c.writer.transport.abort()
                return kind + (" hung" if isinstance(error, TimeoutError) else " reset")

        return collections.Counter(await asyncio.gather(*[
            outcome(kind, c) for kind, some in self.connections.items() for c in some if server in (None, c.server)]))

    async def begin_requests(self, keep):
        """Sends one request after another, each on a new connection. With `keep`, the first 500 remain as sessions."""
        async def loop():
            for source in itertools.cycle(self.visitors):
                if not self.is_looping:
                    return
                self.answers[await self.request(source, keep and len(self.connections["sessions"]) < 500)] += 1
                await asyncio.sleep(0.03)

        self.answers, self.is_looping = collections.Counter(), True
        self.loop = asyncio.create_task(loop())

    async def count_answers(self):
        return self.answers

    async def end_requests(self):
        self.is_looping = False
        await self.loop
        return self.answers


async def obey(address, path, *sources):
    client = Client(address, sources)

    async def call(reader, writer):
        with contextlib.closing(writer):
            method, *arguments = json.loads(await reader.readline())
            writer.write(json.dumps(await getattr(client, method)(*arguments)).encode())

    await (await asyncio.start_unix_server(call, path)).serve_forever()


if __name__ == "__main__":
    asyncio.run({"serve": serve, "client": obey}[sys.argv[1]](*sys.argv[2:]))
