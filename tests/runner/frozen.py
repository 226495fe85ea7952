"""Runs the tests of one commit in a checkout of its own, so that work on the tree can continue."""
import fcntl
import os
import subprocess

DIRECTORY = "build/commits"
WORK_TREE = "../../.."  # seen from a checkout


def git(*words):
    done = subprocess.run(["git", *words], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise LookupError("git %s failed: %s" % (" ".join(words), done.stderr.strip()))
    return done.stdout.strip()


def resolve(revision):
    try:
        return git("rev-parse", "--verify", "--end-of-options", revision + "^{commit}")
    except LookupError:
        raise LookupError("'%s' names no commit" % revision) from None


def is_checkout_of(commit):
    return os.getcwd().endswith("/%s/%s" % (DIRECTORY, commit[:12]))


def check_out(commit):
    """Returns the directory. Its tracked files are restored, and its builds and results are kept."""
    if not git("ls-tree", commit, "tests/parts.txt"):
        raise LookupError("the tests of commit %s have no parts; check it out, and run its own tests/all" % commit[:8])
    path = os.path.abspath(os.path.join(DIRECTORY, commit[:12]))
    os.makedirs(DIRECTORY, exist_ok=True)
    # Git fails instead of waiting if another run is preparing the same checkout.
    with open(os.path.join(DIRECTORY, "lock"), "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        git("init", "--quiet", path)
        git("-C", path, "fetch", "--quiet", "--update-shallow", os.getcwd(), commit)
        git("-C", path, "checkout", "--quiet", "--force", "--detach", commit)
        git("-C", path, "clean", "--quiet", "--force", "-d")
    return path
