"""A machine with Debian's exim, a real mail server, or with a substitute for the simulated clock."""
import mailbox
import os
import pwd
import sys

from .clock import from_wall, wait_for

EXIM = """
primary_hostname = post.lab
spool_directory = {directory}/spool
log_file_path = {directory}/%slog
pid_file_path = {directory}/exim.pid
tls_advertise_hosts =
acl_smtp_rcpt = accept
acl_smtp_data = came
acl_not_smtp = came
host_lookup =
rfc1413_query_timeout = 0s
keep_environment =
queue_only = false
begin acl
came:
  accept add_header = X-Came: $tod_epoch_l
begin routers
all:
  driver = accept
  transport = box
begin transports
box:
  driver = appendfile
  file = {directory}/box
  user = Debian-exim
  batch_max = 10
begin retry
* * F,1h,1m
"""

SUBSTITUTE = """
import mailbox, socketserver, sys, time
class Session(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(b"220 post.lab\\r\\n")
        for line in self.rfile:
            if line.startswith(b"DATA"):
                self.wfile.write(b"354 go ahead\\r\\n")
                lines = [part.rstrip(b"\\r\\n").removeprefix(b".") for part in iter(self.rfile.readline, b".\\r\\n")]
                box = mailbox.mbox(sys.argv[1])
                box.add(b"\\n".join([b"X-Came: %d" % (time.time_ns() // 1000), *lines, b""]))
                box.close()
            self.wfile.write(b"221 bye\\r\\n" if line.startswith(b"QUIT") else b"250 OK\\r\\n")
socketserver.TCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 25), Session).serve_forever(None)
"""


class Post:
    """A machine with Debian's exim, which puts every mail into one mailbox."""

    def __init__(self, lab, machine=None):
        self.machine = machine or lab.add_client("post")
        self.directory = os.path.join(self.machine.directory, "mail")
        os.makedirs(os.path.join(self.directory, "spool"))
        for path in (lab.directory, self.machine.directory):
            os.chmod(path, 0o755)
        user = pwd.getpwnam("Debian-exim")
        for path in (self.directory, os.path.join(self.directory, "spool")):
            os.chown(path, user.pw_uid, user.pw_gid)
        self.config = os.path.join(self.directory, "exim.conf")
        with open(self.config, "w", encoding="ascii") as f:
            f.write(EXIM.format(directory=self.directory))
        self.process = None

    def start(self):
        self.process = self.machine.serve("exim", "/usr/sbin/exim4", "-C", self.config, "-bdf", "-oX", "25")
        self.wait_listening()

    def wait_listening(self):
        def listening():
            with open("/proc/%d/net/tcp" % self.machine.init_pid, encoding="ascii") as f:
                return any(line.split()[1].endswith(":0019") for line in f if ":" in line)
        wait_for(listening, 20, lambda: "exim listens: " + self.process.output())

    def stop(self):
        self.process.kill()

    def messages(self):
        """In the order in which they were taken: into the box they come as each one's process has its turn."""
        path = os.path.join(self.directory, "box")
        if not os.path.exists(path):
            return []
        return sorted((m for m in mailbox.mbox(path, create=False) if m["X-Came"]), key=lambda m: int(m["X-Came"]))

    def mails(self):
        """(subject, body, message id, to whom) of each."""
        return [(m["Subject"], m.get_payload(), m["Message-ID"], m["To"]) for m in self.messages()]

    def times(self):
        """When each mail arrived, on the lab's clock."""
        return [from_wall(int(m["X-Came"]) / 1e6) for m in self.messages()]

    def wait(self, count, what, timeout=30):
        return wait_for(lambda: len(self.mails()) >= count and self.mails(), timeout,
                        lambda: "%s: %s" % (what, self.mails()))


class SimulatedPost(Post):
    """exim sleeps on timers that the simulated clock does not replace."""

    def __init__(self, lab):
        self.machine = lab.add_client("post")
        self.directory, self.process = self.machine.directory, None

    def start(self):
        self.process = self.machine.serve("smtp", sys.executable, "-Ic", SUBSTITUTE, os.path.join(self.directory, "box"))
        self.wait_listening()
