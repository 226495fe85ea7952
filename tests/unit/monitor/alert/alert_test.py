"""haven-alert against servers on the loopback: what arrives, and what is said when it does not."""
import base64
import email
import email.policy
import http.server
import json
import os
import shutil
import socket
import ssl
import subprocess
import threading

import pytest

PROGRAM = os.environ["HAVEN_ALERT"]


def tell(message, **more):
    """Exit status and what it says, for a message with these members."""
    whole = {"kind": "mail", "to": ["ops@example.org"], "from": "", "server": "", "tls": "try", "user": "", "url": "",
             "header": [], "secret_file": "", "ca": "", "timeout_ms": 20000, "cluster": "shop", "id": "00ff",
             "subject": "[shop] down: web", "body": "one\n.two\n", "message": {"alerts": [], "id": "00ff"},
             **message, **more}
    done = subprocess.run([PROGRAM], input=json.dumps(whole), capture_output=True, text=True, timeout=60, check=False)
    assert done.stderr == ""
    return done.returncode, done.stdout.strip()


class Mail(threading.Thread):
    """A mail server for one test. `certificate`: it offers STARTTLS, and a login behind it."""

    def __init__(self, certificate=None, refuse=(), code="250 taken", full=(), logins=()):
        super().__init__(daemon=True)
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.url = "smtp://localhost:%d" % self.socket.getsockname()[1]
        self.certificate, self.refuse, self.code, self.full, self.logins = certificate, refuse, code, full, logins
        self.greeted = None
        self.mails, self.rcpt, self.login, self.sealed = [], [], None, False
        self.start()

    def run(self):
        while True:
            connection = self.socket.accept()[0]
            try:
                self.serve(connection)
            except (OSError, ValueError):
                pass
            finally:
                connection.close()

    def serve(self, connection):
        stream = connection.makefile("rwb")

        def say(line):
            stream.write(line.encode() + b"\r\n")
            stream.flush()

        say("220 mail.example.org")
        rcpt, sealed = [], False
        while True:
            line = stream.readline().decode().strip()
            word = line.upper().split(" ")[0]
            if word == "EHLO":
                self.greeted = line.split(" ")[1]
                extra = "250-STARTTLS" if self.certificate else ""
                if sealed or self.logins:
                    extra = "250 AUTH " + " ".join(self.logins or ["PLAIN"])
                for each in ["250-mail.example.org", extra if extra.startswith("250-") else "", "250 SIZE 1000000"
                             if not extra.startswith("250 ") else extra]:
                    if each:
                        say(each)
            elif word == "STARTTLS":
                say("220 go")
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
                context.load_cert_chain(self.certificate)
                connection = context.wrap_socket(connection, server_side=True)
                stream = connection.makefile("rwb")
                sealed = True
            elif line.upper() == "AUTH CRAM-MD5":
                say("334 PDE5MzYuMUBwb3N0Pg==")
                stream.readline()
                say("535 5.7.8 we have hashes only")
            elif word == "AUTH":
                self.login = base64.b64decode(line.split(" ")[2]).decode().split("\0")[1:] if line.count(" ") > 1 else None
                if self.login is None:
                    say("334 ")
                    self.login = base64.b64decode(stream.readline()).decode().split("\0")[1:]
                say("235 welcome")
            elif word == "MAIL":
                rcpt = []
                say("250 ok")
            elif word == "RCPT":
                refused = any(name in line for name in self.refuse)
                full = any(name in line for name in self.full)
                say("550 nobody here" if refused else "452 4.2.2 mailbox full" if full else "250 ok")
                rcpt += [] if refused or full else [line.split(":", 1)[1].strip()]
            elif word == "DATA":
                if not rcpt:
                    say("554 to whom?")
                    continue
                say("354 go on")
                lines = []
                while (part := stream.readline()) != b".\r\n":
                    lines.append(part.decode()[1:] if part.startswith(b"..") else part.decode())
                if self.code.startswith("250"):
                    self.mails.append("".join(lines))
                    self.rcpt, self.sealed = rcpt, sealed
                say(self.code)
            elif word in ("QUIT", ""):
                say("221 bye")
                return
            else:
                say("250 ok")


@pytest.fixture
def certificate(tmp_path):
    if not shutil.which("openssl"):
        pytest.skip("openssl is not installed")
    path = str(tmp_path / "server.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", path + ".key", "-out",
                    path + ".crt", "-days", "2", "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost"],
                   check=True, capture_output=True)
    with open(path, "w", encoding="ascii") as whole:
        for part in (path + ".key", path + ".crt"):
            with open(part, encoding="ascii") as f:
                whole.write(f.read())
    return path


def test_a_mail_arrives_as_it_was_meant():
    server = Mail()
    assert tell({"server": server.url, "to": ["ops@example.org", "Night Shift <night@example.org>"],
                 "subject": "[shop] gestört: web", "from": "haven@example.org"}) == (0, "")
    head, body = server.mails[0].split("\r\n\r\n", 1)
    assert server.rcpt == ["<ops@example.org>", "<night@example.org>"]
    assert "From: haven@example.org\r\n" in head and "To: ops@example.org,\r\n Night Shift <night@example.org>\r\n" in head
    assert "Message-ID: <haven.00ff@shop>\r\n" in head and "Auto-Submitted: auto-generated\r\n" in head
    assert "Subject: =?UTF-8?B?%s?=" % base64.b64encode("[shop] gestört: web".encode()).decode() in head
    assert body == "one\r\n.two\r\n"


def test_a_line_break_makes_no_header():
    server = Mail()
    assert tell({"server": server.url, "subject": "x\r\nBcc: all@example.org"})[0] == 0
    assert "\r\nBcc" not in server.mails[0]


def test_a_login_goes_over_tls_to_whom_it_is_meant_for(certificate, tmp_path):
    secret = tmp_path / "password"
    secret.write_text("s3cret\n")
    os.chmod(tmp_path, 0o755)
    server = Mail(certificate)
    wanted = {"server": server.url, "tls": "require", "user": "haven", "secret_file": str(secret)}
    status, said = tell(wanted)  # its certificate is nobody's
    assert status == 1 and "certificate" in said
    assert server.login is None and server.mails == []
    assert tell(wanted, ca=certificate + ".crt") == (0, "")
    assert server.login == ["haven", "s3cret"] and server.sealed


def test_without_tls_where_it_is_required_nothing_is_said(tmp_path):
    secret = tmp_path / "password"
    secret.write_text("s3cret\n")
    server = Mail()
    status, _ = tell({"server": server.url, "tls": "require", "user": "haven", "secret_file": str(secret)})
    assert status == 1 and server.login is None and server.mails == []


def test_one_address_that_is_refused_does_not_keep_the_others():
    server = Mail(refuse=("gone@",))
    status, said = tell({"server": server.url, "to": ["gone@example.org", "ops@example.org"]})
    assert status == 0 and said == server.url + ": some recipients were rejected: <gone@example.org>: 550 nobody here"
    assert server.rcpt == ["<ops@example.org>"] and len(server.mails) == 1


def test_a_full_mailbox_does_not_keep_the_others_and_is_named_for_later():
    server = Mail(full=("full@",), refuse=("gone@",))
    status, said = tell({"server": server.url, "to": ["Full <full@example.org>", "gone@example.org", "ops@example.org"]})
    assert status == 0 and said.splitlines()[1:] == ["Full <full@example.org>"]
    assert "<full@example.org>: 452 4.2.2 mailbox full; <gone@example.org>: 550 nobody here" in said
    assert server.rcpt == ["<ops@example.org>"] and len(server.mails) == 1
    status, said = tell({"server": server.url, "to": ["full@example.org"]})
    assert status == 1 and "452 4.2.2 mailbox full" in said


@pytest.mark.parametrize("code,wanted", [("451 4.3.0 later", 1), ("554 5.7.1 no such words here", 3)])
def test_what_is_not_taken_is_not_told(code, wanted):
    """In the server's own words; what it will never take is told from what it may take later."""
    server = Mail(code=code)
    assert tell({"server": server.url}) == (wanted, server.url + ": " + code)


def test_a_login_that_is_offered_and_refused_is_not_the_end(tmp_path):
    secret = tmp_path / "password"
    secret.write_text("s3cret\n")
    wanted = {"user": "haven", "secret_file": str(secret)}
    server = Mail(logins=("CRAM-MD5", "PLAIN"))
    assert tell(wanted, server=server.url) == (0, "") and server.login == ["haven", "s3cret"]
    server = Mail(logins=("CRAM-MD5",))
    assert tell(wanted, server=server.url) == (1, server.url + ": 535 5.7.8 we have hashes only")


def test_names_in_addresses_are_written_as_mail_has_them():
    server = Mail()
    assert tell({"server": server.url, "from": "Jörg Müller <joerg@example.org>",
                 "to": ["Meyer, Anna <anna@example.org>", "Zoë <zoe@example.org>", '"Ops" <ops@example.org>']}) == (0, "")
    head = email.message_from_string(server.mails[0], policy=email.policy.default)
    assert [(a.display_name, a.addr_spec) for a in head["From"].addresses] == [("Jörg Müller", "joerg@example.org")]
    assert [(a.display_name, a.addr_spec) for a in head["To"].addresses] == [
        ("Meyer, Anna", "anna@example.org"), ("Zoë", "zoe@example.org"), ("Ops", "ops@example.org")]
    assert server.mails[0].split("\r\n\r\n")[0].isascii()


def test_the_greeting_is_the_whole_name_of_the_machine():
    server = Mail()
    assert tell({"server": server.url}) == (0, "")
    known = socket.getaddrinfo(socket.gethostname(), None, flags=socket.AI_CANONNAME)[0][3]
    assert server.greeted == (known if "." in known and not known.startswith("localhost") else socket.gethostname())
    assert "From: haven@%s\r\n" % server.greeted in server.mails[0]
    assert tell({"server": server.url, "hostname": "mail1.example.org"}) == (0, "") and server.greeted == "mail1.example.org"


def test_nobody_listens():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))  # it listens to nobody, and nobody else can have the port
        status, said = tell({"server": "smtp://127.0.0.1:%d" % s.getsockname()[1]})
    assert status == 1 and "Failed to connect" in said


def test_a_server_that_says_nothing_is_left_in_time():
    with socket.create_server(("127.0.0.1", 0)) as s:
        status, said = tell({"server": "smtp://127.0.0.1:%d" % s.getsockname()[1], "timeout_ms": 300})
    assert status == 1 and "timed out" in said


class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.seen.append((dict(self.headers), json.loads(body)))
        self.server.paths.append(self.path)
        self.send_response(self.server.status)
        if self.server.retry_after:
            self.send_header("Retry-After", self.server.retry_after)
        self.end_headers()
        try:
            self.wfile.write(self.server.answer)
        except OSError:
            pass

    def log_message(self, *_):
        pass


@pytest.fixture
def hook():
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Hook)
    server.seen, server.paths, server.status, server.answer = [], [], 200, b"x" * 1000000
    server.retry_after = None
    threading.Thread(target=server.serve_forever, daemon=True).start()
    server.url = "http://127.0.0.1:%d/hook" % server.server_port
    yield server
    server.shutdown()
    server.server_close()


def test_a_webhook_gets_its_json_and_its_headers(hook, tmp_path):
    token = tmp_path / "token"
    token.write_text("abc\n")
    hook.status = 204
    message = {"cluster": "shop", "id": "00ff", "alerts": [{"alert": "down", "subject": "web"}]}
    assert tell({"kind": "webhook", "url": hook.url, "header": ["X-Team: ops"], "secret_file": str(token),
                 "message": message}) == (0, "")
    headers, body = hook.seen[0]
    assert body == message and headers["X-Team"] == "ops" and headers["Authorization"] == "Bearer abc"
    assert headers["Content-Type"] == "application/json"


@pytest.mark.parametrize("code,wanted", [(503, 1), (401, 1), (429, 1), (400, 3), (413, 3)])
def test_a_webhook_that_refuses_was_not_told(hook, code, wanted):
    """With Slack and its like the url is the secret: scheme and host are all that is said of it."""
    hook.status, hook.answer = code, b"no_text\n"
    address = hook.url.replace("http://", "http://bob:UrlPass7@") + "/T0/HOOKTOKEN8?key=HOOKTOKEN9"
    assert tell({"kind": "webhook", "url": address}) == (wanted, "%s: HTTP status %d, expected 200-299: no_text"
                                                         % (hook.url.replace("/hook", ""), code))


def test_retry_after_is_reported(hook):
    def details(code, value):
        hook.status, hook.answer, hook.retry_after = code, b"busy\nretry-after 9", value
        status, said = tell({"kind": "webhook", "url": hook.url})
        assert status == 1
        return said.splitlines()[1:]

    assert details(429, "60") == ["retry-after 60"] == details(413, "60")
    assert details(429, "soon") == [] == details(503, "Sun, 06 Nov 1994 08:49:37 GMT")
    assert int(details(503, "Fri, 01 Jan 2038 00:00:00 GMT")[0].split()[1]) > 3600


def test_a_webhook_is_reached_through_its_proxy(hook):
    """The proxy is asked for the whole url; a length among the user's headers cuts nothing."""
    message = {"text": "web is down"}
    assert tell({"kind": "webhook", "url": "http://hook.example.org/a", "proxy": hook.url.replace("/hook", ""),
                 "header": ["Content-Length: 5"], "message": message}) == (0, "")
    assert hook.paths == ["http://hook.example.org/a"] and hook.seen[0][1] == message


def test_a_webhook_that_is_not_there_does_not_show_its_url():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))  # as in test_nobody_listens()
        port = s.getsockname()[1]
        status, said = tell({"kind": "webhook", "url": "http://127.0.0.1:%d/services/HOOKTOKEN8" % port})
    assert status == 1 and said.startswith("http://127.0.0.1:%d: Failed to connect" % port) and "HOOKTOKEN8" not in said


def test_what_is_no_message_is_refused():
    done = subprocess.run([PROGRAM], input="hello", capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 1 and "not a JSON object" in done.stdout


def test_a_secret_that_cannot_be_read_is_said():
    status, said = tell({"server": "smtp://localhost:1", "secret_file": "/nonexistent"})
    assert status == 1 and said == "/nonexistent: No such file or directory"


def probe(**settings):
    """The exit status and the output of a readiness check."""
    return tell({"probe": {"kind": "mail", "to": ["ops@example.org"], "tls": "try", "timeout_ms": 20000, **settings}})


def test_a_probe_checks_tls_and_the_login_and_sends_no_mail(certificate, tmp_path):
    secret = tmp_path / "password"
    secret.write_text("s3cret\n")
    server = Mail(certificate)
    settings = {"server": server.url, "tls": "require", "user": "haven", "secret_file": str(secret)}
    status, said = probe(**settings)
    assert status == 1 and "certificate" in said and server.login is None
    assert probe(**settings, skip_login=True)[0] == 1
    assert probe(**settings, ca=certificate + ".crt", skip_login=True) == (0, "") and server.login is None
    assert probe(**settings, ca=certificate + ".crt") == (0, "")
    assert server.login == ["haven", "s3cret"] and server.mails == []


def test_a_probe_distinguishes_a_refused_login(tmp_path):
    secret = tmp_path / "password"
    secret.write_text("s3cret\n")
    server = Mail(logins=("CRAM-MD5",))
    assert probe(server=server.url, user="haven", secret_file=str(secret)) == (3, server.url + ": 535 5.7.8 we have hashes only")
    assert probe(server=Mail(logins=("CRAM-MD5", "PLAIN")).url, user="haven", secret_file=str(secret)) == (0, "")


def test_a_probe_names_the_refused_recipient():
    server = Mail(refuse=("gone@",))
    assert probe(server=server.url, to=["ops@example.org", "Gone <gone@example.org>"]) == (
        1, server.url + ": <gone@example.org>: 550 nobody here")
    assert server.mails == []


def test_a_probe_connects_to_a_webhook_and_sends_no_request(hook):
    assert probe(kind="webhook", url=hook.url) == (0, "") and hook.seen == []
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        status, said = probe(kind="webhook", url="http://127.0.0.1:%d/HOOKTOKEN8" % s.getsockname()[1])
    assert status == 1 and "Failed to connect" in said and "HOOKTOKEN8" not in said


def test_a_probe_examines_a_program_and_does_not_run_it(tmp_path):
    program = tmp_path / "page"
    settings = {"kind": "exec", "program": str(program)}
    assert probe(**settings) == (1, "%s: No such file or directory" % program)
    program.write_text("#!/bin/sh\ntouch %s/ran\n" % tmp_path)
    assert probe(**settings) == (1, "%s: Permission denied" % program)
    program.chmod(0o755)
    assert probe(**settings) == (0, "") and not (tmp_path / "ran").exists()
    program.write_text("#! /nowhere/perl -w\n")
    assert probe(**settings) == (1, "%s: interpreter '/nowhere/perl': No such file or directory" % program)
    assert probe(kind="exec", program=str(tmp_path)) == (1, "%s: not a regular file" % tmp_path)
