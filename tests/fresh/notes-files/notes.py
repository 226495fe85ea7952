#!/usr/bin/python3
"""A web application with rows in PostgreSQL, and files in /var/lib/notes."""
import contextlib
import http.server
import os
import sys

import psycopg2


def query(statement, *values):
    with contextlib.closing(psycopg2.connect(os.environ["NOTES_DATABASE"])) as connection, connection, connection.cursor() as cursor:
        cursor.execute(statement, values)
        return cursor.fetchone()[0]


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, work):
        try:
            status, text = 200, str(work())
        except (psycopg2.Error, OSError) as error:
            status, text = 500, str(error)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(text.encode())

    def store(self):
        kind, name = self.path.strip("/").split("/")
        if kind == "row":
            return query("insert into notes values (%s) returning name", name)
        with open("/var/lib/notes/" + name, "w", encoding="utf-8") as f:
            return f.write(name)

    def do_GET(self):
        self.answer(lambda: query("select count(*) from notes"))

    def do_POST(self):
        self.answer(self.store)

    def log_message(self, *arguments):
        pass


if sys.argv[1:] == ["report"]:
    print(query("select count(*) from notes"), "notes")
else:
    http.server.ThreadingHTTPServer(("", 8080), Handler).serve_forever()
