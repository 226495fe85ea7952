"""Makes system calls of running processes fail, with strace's fault injection.

    with IOErrors(machine, "haven-data", "openat", paths=["/mnt/data/haven.mark"]) as errors:
        errors.wait(3)
"""
import os
import subprocess
import tempfile

from lab import wait_for


class IOErrors:
    """Affects the machine's present processes of `program`, their threads and their later children.

    `calls` is a list such as "fsync,syncfs", or a class such as "%file". `paths` restricts the errors to these files, as the machine
    names them, and to their descriptors. `when` counts each system call of each thread: "1" is the first, "3+" the third and all later."""

    def __init__(self, machine, program, calls, paths=(), error="EIO", when="1+"):
        pids = machine.pids(program)
        assert pids, "%s does not run on %s" % (program, machine.name)
        fd, self.log = tempfile.mkstemp(".log", "io-errors-", machine.directory)
        self.tracer = subprocess.Popen(["strace", "-f", "-y", "--signal=none", "--trace=" + calls,
                                        "--inject=%s:error=%s:when=%s" % (calls, error, when),
                                        *("--trace-path=" + path for path in paths), *("--attach=%d" % pid for pid in pids)], stderr=fd)
        os.close(fd)
        wait_for(lambda: "Process %d attached" % pids[0] in self.output(), 10, lambda: "strace attaches: " + self.output())

    def output(self):
        with open(self.log, encoding="utf-8", errors="replace") as f:
            return f.read()

    def count(self):
        """Returns the number of calls that have failed."""
        return self.output().count("(INJECTED)")

    def wait(self, count=1):
        wait_for(lambda: self.count() >= count, 30, lambda: "%d calls fail: %s" % (count, self.output()[-2000:]))

    def stop(self):
        self.tracer.terminate()
        self.tracer.wait()

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        self.stop()
