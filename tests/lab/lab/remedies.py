"""Takes commands from what `haven status` prints, and runs them as an operator would."""
import re
import shlex

from .clock import wait_for
from .haven import haven_program

PATIENCE = 60


def run_on(c, node, command, check=True):
    """Runs a command line of haven(8) on the node's machine, and answers its question."""
    words = shlex.split(command)[1:]
    words += ["--yes"] if words[0] == "confirm-off" else []
    return c.machine(node).run("env", "HAVEN_CONFIG=" + c.config_path(node), haven_program(), "-s", c[node].socket, *words, check=check)


def printed(c, node, code, word):
    """Waits until a group or a problem has the code and its text names commands with the word. Returns those commands."""
    def commands():
        status = c[node].status() or {"groups": [], "problems": []}
        texts = [g["text"] for g in status["groups"] if g.get("code") == code]
        texts += [p["remedy"] for p in status["problems"] if p["code"] == code]
        return next(filter(None, ([m for m in re.findall(r"'(haven [^']+)'", text) if word in m] for text in texts)), None)

    return wait_for(commands, PATIENCE, lambda: "%s names '%s'\n%s" % (code, word, c[node].haven("status", check=False).stdout), 0.2)


def follow(c, node, code, word):
    """Runs the commands that printed() returns, and returns them."""
    commands = printed(c, node, code, word)
    for command in commands:
        run_on(c, node, command)
    return commands
