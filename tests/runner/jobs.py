"""A job is one process, which produces the results of one or more cases."""
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import signal
import subprocess
import time

import sharing

from .results import append, count_output

WAITING = "waiting"  # has timeouts, and must get the processor when it needs it
COMPUTING = "computing"  # uses the processor time that the others leave
TIMING = "timing"  # measures time, and runs after all other jobs
CLEANUP_SECONDS = 60


@dataclasses.dataclass(eq=False)
class Job:
    name: str
    command: list
    kind: str = COMPUTING
    cases: list = None  # the default is one case with the job's name
    needs: tuple = ()  # names of jobs that must end first
    env: dict = dataclasses.field(default_factory=dict)
    cwd: str = None
    timeout: float = 4 * 3600
    weight: int = 1  # in lab tests with one cluster
    is_heavy: bool = False  # can use a whole processor, but only minutes after its start, so the load is no guide
    prefix: str = ""  # for a batch of pytest: the part of a case's name before pytest's node ID

    def __post_init__(self):
        self.cases = self.cases or [self.name]
        self.process = self.log = self.began = self.stopped = self.pressure = None
        self.is_idle = False

    def start(self, results_path, log_prefix):
        base = log_prefix + re.sub(r"[^\w.-]", "-", self.name.removesuffix(".py"))
        self.log, self.began, self.pressure = base + ".log", time.monotonic(), sharing.Pressure()
        command = ["env", "--", *self.command]  # reports a missing program like any other failure
        if self.prefix:
            batch = {"prefix": self.prefix, "cases": self.cases, "results": results_path, "log": self.log}
            pathlib.Path(base + ".json").write_text(json.dumps(batch), encoding="utf-8")
            command.append("--batch=%s.json" % base)
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(command, env=os.environ | self.env, cwd=self.cwd, stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log, start_new_session=True)

    def set_idle(self, is_idle):
        """A kernel with autogroup (see sched(7)) compares priorities only within a session, so the session needs one too."""
        if is_idle == self.is_idle or os.geteuid() != 0:  # only root can raise the priority again
            return
        self.is_idle = is_idle
        nice, policy = (19, os.SCHED_IDLE) if is_idle else (0, os.SCHED_OTHER)
        with contextlib.suppress(OSError):
            pathlib.Path("/proc/%d/autogroup" % self.process.pid).write_text(str(nice), encoding="ascii")
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if os.getsid(int(pid)) == self.process.pid:
                    for thread in map(int, os.listdir("/proc/%s/task" % pid)):
                        os.setpriority(os.PRIO_PROCESS, thread, nice)
                        os.sched_setscheduler(thread, policy, os.sched_param(0))

    def stop(self):
        """The first call asks the job to clean up. A later call kills it once its time for that is over."""
        with contextlib.suppress(ProcessLookupError):
            send = os.kill if self.prefix else os.killpg  # the lab ends its processes itself, in a safe order
            if not self.stopped:
                self.stopped = time.monotonic()
                send(self.process.pid, signal.SIGTERM)
            elif time.monotonic() > self.stopped + CLEANUP_SECONDS:
                send(self.process.pid, signal.SIGKILL)

    def poll(self):
        """Returns the job's processor time if it has ended, and None otherwise."""
        pid, status, usage = os.wait4(self.process.pid, os.WNOHANG)
        if pid:
            self.process.returncode = os.waitstatus_to_exitcode(status)
            return usage.ru_utime + usage.ru_stime
        if time.monotonic() > self.began + self.timeout:
            self.stop()
        return None

    def record(self, results_path, names, cpu):
        """Records the cases `names`, which the ended process has not recorded itself."""
        status = self.process.returncode
        result = count_output(pathlib.Path(self.log).read_text(encoding="utf-8", errors="replace"), status)
        if self.stopped:
            result = {"failed": 1, "reason": "%s did not end within %d s" % (self.name, self.timeout)}
        elif self.prefix:
            result = {"failed": 1, "reason": "pytest exited with status %d without a result for this case" % status}
        for name in names:
            append(results_path, name, log=self.log, pressure=self.pressure.percent(),
                   seconds=round((time.monotonic() - self.began) / len(self.cases), 1), cpu=round(cpu / len(self.cases), 1), **result)
