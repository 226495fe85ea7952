"""A compose project with a proxy, an application with uploads, a scheduler, PostgreSQL and Redis. Its images are made of the files of
this machine's Debian packages.

The application answers /add?N, /rows, /upload?NAME, /uploads and /visit. The scheduler sends a datagram to port 9999 of CLIENT five times
a second."""
import base64
import glob
import os
import re
import shutil

import cache
from lab.tools import run
from root import RELEASE
from virtual import UserModeMachine

FILES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "compose-files")
DIRECTORY = "/srv/shop"
CLIENT = "192.168.0.200"
PACKAGES = ["docker.io", "docker-compose", "iptables", *([] if RELEASE == "bookworm" else ["docker-cli"])]
COMPOSE = "cd %s; %s" % (DIRECTORY, "docker-compose" if RELEASE == "bookworm" else "docker compose")
POSTGRESQL = max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default="").removesuffix("/bin/initdb")
SHARE = POSTGRESQL.replace("/lib/", "/share/")
PERL = glob.glob("/usr/lib/*/perl-base")
# The programs of each image, and its other files and directories.
IMAGES = {
    "proxy": (["/usr/sbin/nginx"], []),
    "redis": (["/usr/bin/redis-server"], []),
    "app": (["/usr/bin/perl", POSTGRESQL + "/bin/psql", "/usr/bin/touch", "/usr/bin/sleep"], PERL),
    "postgres": ([POSTGRESQL + "/bin/" + name for name in ("initdb", "postgres", "pg_isready")]
                 + ["/usr/bin/" + name for name in ("chmod", "chown", "id", "setpriv")],
                 [SHARE + "/" + name for name in ("timezonesets", "tsearch_data", "extension/plpgsql*", "*.*")]
                 + [POSTGRESQL + "/lib/" + name for name in ("plpgsql.so", "dict_snowball.so")] + ["/usr/share/zoneinfo/UTC"]),
}
ACCOUNTS = {"passwd": "root:x:0:0::/:/bin/sh\npostgres:x:999:999::/:/bin/sh\n", "group": "root:x:0:\npostgres:x:999:\n"}
IMPORT = "base64 -d | docker import -c 'ENV PATH=/usr/local/bin:/usr/bin:/usr/sbin:%s/bin' - localhost:5000/%%s" % POSTGRESQL


def read(name):
    with open(os.path.join(FILES, name), encoding="utf-8") as f:
        return f.read()


def make_image(name, directory):
    programs, others = IMAGES[name]
    root = directory + "/root"
    for each in ("etc", "tmp", "usr/local/bin", "var/lib/nginx", "var/log/nginx"):
        os.makedirs(os.path.join(root, each))
    programs = [*programs, "/bin/sh"]
    libraries = set(re.findall(r"(?:=> |\t)(/\S+)", run("ldd", *programs)))
    libraries.add("/etc/ld.so.cache")  # Some may be outside the loader's default directories, such as those of a newer GCC.
    run("cp", "-rL", "--parents", "-t", root, *programs, *libraries, *(path for pattern in others for path in glob.glob(pattern)))
    for script in ("shop", "database"):
        shutil.copy(os.path.join(FILES, script), root + "/usr/local/bin")
    for file, text in ACCOUNTS.items():
        with open(root + "/etc/" + file, "w", encoding="ascii") as f:
            f.write(text)
    run("tar", "-c", "-I", "gzip -1", "-f", "%s/%s.tar.gz" % (directory, name), "-C", root, ".")
    shutil.rmtree(root)


def import_image(machine, name):
    """Each import has a new ID, as a local build has."""
    made = cache.cached("image-" + name, (IMAGES[name], read("shop"), read("database")), lambda directory: make_image(name, directory))
    with open("%s/%s.tar.gz" % (made, name), "rb") as f:
        machine.sh(IMPORT % name, input=base64.encodebytes(f.read()).decode())


def prepare(machine):
    """For a machine that has PACKAGES. Without a name server, Docker would give its containers public ones."""
    machine.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    machine.write("/etc/docker/daemon.json", '{"dns": ["127.0.0.1"]}\n')
    if isinstance(machine, UserModeMachine):
        machine.sh("for name in iptables ip6tables; do update-alternatives --set $name /usr/sbin/$name-legacy; done")
    machine.sh("systemctl reset-failed; systemctl restart docker; sync -f /")


def write_project(machine, text=None):
    machine.write(DIRECTORY + "/compose.yaml", text or read("compose.yaml"))
    machine.write(DIRECTORY + "/nginx.conf", read("nginx.conf"))
    machine.write(DIRECTORY + "/.env", "CLIENT=%s\n" % CLIENT)
    machine.write(DIRECTORY + "/app.env", "PGHOST=db\nPGUSER=shop\nPGDATABASE=postgres\n")


def install(machine, text=None):
    """Makes the machine a single server that runs the project, or the variant `text` of its compose file."""
    prepare(machine)
    for name in IMAGES:
        if "localhost:5000/" + name in (text or read("compose.yaml")):
            import_image(machine, name)
    write_project(machine, text)
    machine.sh(COMPOSE + " up -d; sync -f /", timeout=900)
