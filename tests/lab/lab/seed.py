"""The seed of tests that choose their faults at random."""
import os
import random

FIXED = 1
ROUNDS = 10 if os.environ.get("HAVEN_SEED") == "random" else 3  # of a test that repeats one operation to meet a race
USED = []  # (test, seed), printed after the last test


def choose_seed():
    """HAVEN_SEED: a number repeats a run, and "random" draws a new seed, as `make explore` does. The default is fixed."""
    wanted = os.environ.get("HAVEN_SEED", str(FIXED))
    seed = random.SystemRandom().randrange(1 << 32) if wanted == "random" else int(wanted)
    USED.append((os.environ.get("PYTEST_CURRENT_TEST", "").removesuffix(" (call)"), seed))
    return seed
