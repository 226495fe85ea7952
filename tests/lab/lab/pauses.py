"""Pauses whole machines."""
import signal

from .clock import now, wait_for


def pause(lab, machines, until):
    for machine in machines:
        machine.stand_still()
    for machine in machines:
        lab.silence(machine)
    until()
    lab.heal()
    for machine in machines:
        machine.stand_still(False)


def lasts(seconds):
    """Returns a function that waits for the length of a fault."""
    def wait():
        end = now() + seconds
        wait_for(lambda: now() > end, seconds + 5, "the end of the fault")
    return wait


def freeze_machine(c, name):
    """Every process of it, as when a machine stands still; returns when."""
    machine = c.machine(name)
    return machine.kill(machine.processes(), signal.SIGSTOP)
