"""Where the lab finds what Meson built, and how it runs the system's own tools."""
import glob
import os
import subprocess

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
# The newest PostgreSQL server that is installed from the distribution's packages.
PG_VERSION = str(max((int(path.split("/")[4]) for path in glob.glob("/usr/lib/postgresql/*/bin/postgres")), default=15))
PG_BIN = "/usr/lib/postgresql/%s/bin" % PG_VERSION


def build():
    """Where Meson has built haven."""
    return os.path.abspath(os.environ.get("HAVEN_BUILD", os.path.join(ROOT, "build")))


def tool(name):
    """A helper of the lab, from tests/lab/NAME.c."""
    return built("lab-" + name, os.path.join(build(), "tests", "lab"))


def built(name, *places):
    """A program of this build, looked for in `places` first, then everywhere below $HAVEN_BUILD."""
    for place in places:
        path = os.path.join(place, name)
        if os.access(path, os.X_OK):
            return path
    for place, below, files in os.walk(build()):
        # Other builds, such as the sanitized one, may be inside this one.
        below[:] = [sub for sub in below if not os.path.exists(os.path.join(place, sub, "build.ninja"))]
        path = os.path.join(place, name)
        if name in files and os.access(path, os.X_OK):
            return path
    raise FileNotFoundError("no %s below %s: set HAVEN_BUILD to the build directory and build" % (name, build()))


def server_program(debians):
    """The path of a server's program: the one of that name in HAVEN_SERVERS, a directory with other releases, or Debian's."""
    path = os.path.join(os.environ.get("HAVEN_SERVERS", "/nonexistent"), os.path.basename(debians))
    return path if os.path.exists(path) else debians


def with_installed_postgresql(text):
    """The manual's examples name PostgreSQL 15. A reader with another version puts that in its place."""
    return text.replace("/postgresql/15/", "/postgresql/%s/" % PG_VERSION).replace("postgresql@15-", "postgresql@%s-" % PG_VERSION)


def run(*command, input=None, check=True):
    """Runs a command of the host to its end and returns what it printed."""
    done = subprocess.run(command, input=input, capture_output=True, text=True, check=False)
    if check and done.returncode != 0:
        raise RuntimeError("%s: %s" % (" ".join(command), (done.stderr or done.stdout).strip()))
    return done.stdout
