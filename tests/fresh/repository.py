"""Directories of Debian packages from which apt installs without a network, and the build of haven's own packages."""
import hashlib
import os
import re
import tempfile

import cache
from lab.tools import ROOT, run
from root import IDLE, bootstrap

PRODUCT = ("bin/", "debian/", "include/", "man/", "meson", "packaging/", "src/")
# The builder is not changed: the build writes to memory. Its path is always the same, so that ccache finds its results.
BUILD = """mount --bind "$0" "$0"; mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"; mount --bind "$1" "$0/mnt"
mount -t tmpfs build "$0/tmp"; mkdir "$0/tmp/haven"; tar -x -f "$2/source.tar" -C "$0/tmp/haven"; rm "$2/source.tar"
echo "$3" >"$0/tmp/haven/packaging/revision.txt"; sed -i "1s/)/$4)/" "$0/tmp/haven/debian/changelog"
chroot "$0" env -i -C /tmp/haven PATH=/usr/lib/ccache:/usr/sbin:/usr/bin CCACHE_DIR=/mnt CCACHE_MAXSIZE=1G \\
    DEB_BUILD_OPTIONS="noautodbgsym nostrip" DPKG_DEB_COMPRESSOR_TYPE=none DEB_CFLAGS_APPEND="-Og -g0" \\
    dpkg-buildpackage --build=binary --no-sign >"$2/build.log" 2>&1 || { tail -n 60 "$2/build.log" >&2; exit 1; }
cp "$0"/tmp/*.deb "$2"
"""


def index(directory):
    """Makes the directory a repository."""
    run("sh", "-ec", 'cd "$0"; dpkg-scanpackages --multiversion . >Packages.new; mv Packages.new Packages', directory)


def entries(directory):
    """The fields of each package in a repository."""
    with open(directory + "/Packages", encoding="utf-8") as f:
        return [dict(re.findall(r"(?m)^([\w-]+): (.*)$", text)) for text in f.read().split("\n\n") if text.strip()]


def builder(release):
    """A root with the Build-Depends of debian/control, and with clang for earlier releases."""
    with open(ROOT + "/debian/control", encoding="utf-8") as f:
        wanted = re.search(r"(?ms)^Build-Depends:(.*?)^\S", f.read()).group(1).replace("debhelper-compat", "debhelper")
    packages = sorted({"build-essential", "ccache", "clang", *(each.split()[0] for each in wanted.split(","))})
    return cache.cached("builder-" + release, packages, lambda directory: bootstrap(directory, release, packages))


def git(*words):
    return run("git", "-c", "safe.directory=*", "-C", ROOT, *words)


def source_files():
    listed = git("ls-files", "-z", "--cached", "--others", "--exclude-standard")
    return sorted(name for name in set(listed.split("\0")) if os.path.isfile(os.path.join(ROOT, name)))


def build_packages(release, revision, directory, suffix=""):
    """Turns the directory, which has the file source.tar, into a repository. `suffix` is appended to the packages' version."""
    objects = "%s/ccache-%s" % (cache.DIRECTORY, release)
    os.makedirs(objects, exist_ok=True)
    with cache.locked("build-" + release):  # The second of two builds finds most objects in ccache.
        run(*IDLE, "unshare", "--mount", "sh", "-ec", BUILD, builder(release), objects, directory, revision, suffix)
    index(directory)


def haven_packages(release):
    """A repository with haven's packages, built from the working tree. A change to tests or documents alone builds nothing."""
    if os.environ.get("HAVEN_PACKAGES"):
        return os.path.abspath(os.environ["HAVEN_PACKAGES"])
    files, digest = source_files(), hashlib.sha256()
    for name in files:
        if name.startswith(PRODUCT):
            with open(os.path.join(ROOT, name), "rb") as f:
                digest.update(name.encode() + hashlib.sha256(f.read()).digest())

    def build(directory):
        run("tar", "-c", "-f", directory + "/source.tar", "-C", ROOT, "--null", "--files-from=-", input="\0".join(files))
        build_packages(release, run(ROOT + "/packaging/revision").strip(), directory)

    return cache.cached("haven-" + release, (digest.hexdigest(), BUILD), build)


def packages_of_commit(release, commit):
    def build(directory):
        git("archive", "-o", directory + "/source.tar", commit)
        build_packages(release, commit, directory, "~earlier")  # The working tree can still have the same version.

    return cache.cached("haven-" + release, (commit, BUILD), build)


def haven_dependencies(directory):
    """The names of Debian's packages that haven's packages require or recommend."""
    relations = [entry.get(field, "") for entry in entries(directory) for field in ("Depends", "Recommends")]
    return sorted({each.split()[0] for each in ",".join(relations).split(",") if each.strip() and "haven" not in each})


def repack(deb, suffix, directory):
    """Puts the same package into the directory, with a later version."""
    with tempfile.TemporaryDirectory(dir=directory) as tree:
        run("dpkg-deb", "-R", deb, tree)
        with open(tree + "/DEBIAN/control", encoding="utf-8") as f:
            text = f.read()
        version = re.search(r"(?m)^Version: (.*)$", text).group(1)
        with open(tree + "/DEBIAN/control", "w", encoding="utf-8") as f:
            f.write(re.sub(r"(?m)(^Version: |\((?:=|<=) )%s(?=\)|$)" % re.escape(version), lambda found: found[0] + suffix, text))
        os.chmod(tree, 0o755)
        run("dpkg-deb", "-Znone", "-b", tree, directory)


def later_versions(repositories, names, suffix, directory):
    """Adds a later version of these packages to the directory, and of all others from the same sources, as a security update does."""
    def source(entry):
        return entry.get("Source", entry["Package"]).split()[0]

    known = [(place, entry) for place in repositories for entry in entries(place)]
    unknown = set(names) - {entry["Package"] for _, entry in known}
    assert not unknown, "no repository of these machines has " + ", ".join(sorted(unknown))
    sources = {source(entry) for _, entry in known if entry["Package"] in names}
    for place, entry in known:
        if source(entry) in sources:
            repack(os.path.join(place, entry["Filename"]), suffix, directory)
    index(directory)
