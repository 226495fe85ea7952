"""A mirrored directory on machines with systemd, and the comparison of its copies."""
import difflib

from lab import wait_for

PATIENCE = 180  # seconds, of a busy machine: nothing here is told by time
SITE = "/var/www/site"
GROUP = """group site {
    nodes = {alpha, beta}
    mirror %s { loss = 10m }
    address 10.77.0.150/24 { device = front }
}
""" % SITE


def on(name, text):
    """For `prepare`: typed on that server alone."""
    return "mkdir -p %s\nif [ $(hostname) = %s ]; then %s; fi" % (SITE, name, text)


def tree(server):
    """Everything that is to be alike: names, kinds, modes, owners, times, sizes, where links lead; and the contents."""
    return server.sh("cd %s\n" % SITE + "find . ! -type d -printf '%p %y %m %U:%G %T@ %n %l\\n' | sort\n"
                     "find . -mindepth 1 -type d -printf '%p %m\\n' | sort\n"
                     "find . -type f -print0 | sort -z | xargs -0r sha256sum",
                     check=False).stdout  # what is found may go meanwhile


def copies(owner):
    """What the owner says of them."""
    return " ".join(r["text"] for g in owner.status()["groups"] for r in g["resources"] if r["kind"] == "mirror")


def wait_alike(one, other):
    def why():
        lines = difflib.unified_diff(tree(one).splitlines(), tree(other).splitlines(), one.name, other.name, n=0, lineterm="")
        return "\n".join(["%s has the files of %s" % (other.name, one.name), copies(one), *list(lines)[:30]])

    wait_for(lambda: "" != tree(one) == tree(other), PATIENCE, why, 0.2)


def wait_filled(owner, *others):
    """To have the files is not enough for a first copy: it can take over when it knows that these were all."""
    for other in others:
        wait_alike(owner, other)
    wait_for(lambda: all(other.name + " was last up to date" in copies(owner) for other in others), PATIENCE, lambda: copies(owner), 0.2)
