"""haven-data repeats an interrupted promotion, and pauses longer after each failed attempt (data_nodes.py)."""
import os
import signal

import pytest

import data_postgresql as postgresql
from data_nodes import WAIT
from lab import now, wait_for

pytestmark = postgresql.needs_postgresql
new, group = postgresql.new, postgresql.group


def process_of(node, backend_type):
    [(pid,)] = node.ask("select pid from pg_stat_activity where backend_type = %s", backend_type)
    return pid


@pytest.mark.parametrize("victim", ["postmaster", "checkpointer"])
def test_a_server_that_crashes_during_its_promotion_is_promoted_again(group, victim):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    beta.until("follows", role="follower")
    startup, checkpointer = process_of(beta, "startup"), process_of(beta, "checkpointer")
    alpha.kill()
    os.kill(startup, signal.SIGSTOP)
    g.give(beta)
    wait_for(lambda: os.path.exists(os.path.join(beta.data, "promote")), WAIT, beta.story)
    if victim == "postmaster":
        beta.kill_server()
    else:  # the postmaster remains, and begins recovery again
        os.kill(checkpointer, signal.SIGKILL)
    wait_for(lambda: g.epoch in (beta.seen.get("left"), beta.seen.get("epoch")), WAIT, beta.story)
    if beta.seen["left"] == g.epoch:
        g.give(beta)
    beta.until("leads", role="leader", epoch=g.epoch)
    assert beta.ask("select pg_is_in_recovery()") == [(False,)]


def test_the_pause_between_failed_copies_grows(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    unreadable = os.path.join(alpha.data, "readable-by-root")
    os.close(os.open(unreadable, os.O_CREAT, 0o600))
    beta.want("down")
    beta.until("is down", role="down")
    os.rename(beta.data, beta.data + ".lost")
    begun = now()
    g.leave(beta)

    def attempts():
        with open(alpha.log(), errors="replace") as f:
            return f.read().count("readable-by-root")

    wait_for(lambda: attempts() >= 6, 120, beta.story)
    assert now() - begun > 0.5 + 1 + 2 + 4 + 8
    os.remove(unreadable)
    g.join(beta)
