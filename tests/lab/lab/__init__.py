"""The lab: machines in network namespaces, faults, a watcher of addresses, a client with a stop-watch."""
import pathlib
import sys

from .ask import Asker
from .clock import now, sleep, wait_for
from .machine import Machine, Process
from .net import Lab
from .probe import ECHO_PORT, Prober, start_echo
from .serial import SerialCable
from .tools import build, built, tool
from .watch import Guard, Watcher

__all__ = ["Asker", "ECHO_PORT", "Guard", "Lab", "Machine", "Process", "Prober", "SerialCable", "Watcher", "build",
           "built", "now", "sleep", "start_echo", "tool", "wait_for"]

# The helper modules that lie beside the tests are imported by name, whichever directory they are in.
sys.path += sorted({str(path.parent) for path in pathlib.Path(__file__).resolve().parents[1].rglob("test_*.py")})
