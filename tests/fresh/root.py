"""Fresh Debian roots, like a system that was installed yesterday."""
import os
import platform
import shlex
import shutil
import tempfile

from lab.tools import run

IDLE = ["nice", "-n", "10"]  # installing and building yield to the tests beside them
HASTY = "-O1 -g0"  # what is compiled here is to run, not to be quick or to be debugged
CLONE = "/root/haven"
HOST = platform.freedesktop_os_release()
RELEASE = os.environ.get("HAVEN_DEBIAN") or HOST.get("VERSION_CODENAME")


def why_not():
    """None, or what this machine lacks for such roots."""
    if os.geteuid() != 0:
        return "fresh roots need root"
    if not shutil.which("mmdebstrap"):
        return "fresh roots need mmdebstrap"
    return None if HOST["ID"] == "debian" else "fresh roots need a Debian host"


def mirror():
    """A list with the Debian mirror that this machine uses. If it is empty, mmdebstrap takes its default."""
    return host_sources("", "/debian")


def security_mirror(release):
    """A list with the source of security updates, which Debian's installer enables. Debian 12 has Clang 22 only there."""
    return ["deb %s %s-security main" % (uri, release) for uri in host_sources("-security", "/debian-security") if mirror()]


def host_sources(suffix, ending):
    targets = run("apt-get", "indextargets", "--no-release-info", "--format", "$(RELEASE) $(REPO_URI)").splitlines()
    return [uri for release, uri in map(str.split, targets)
            if release == HOST.get("VERSION_CODENAME", "") + suffix and uri.startswith("http") and uri.rstrip("/").endswith(ending)][:1]


def make_root(lab, packages, *hooks):
    """Debian's smallest system and `packages`, in memory. `hooks` are lines of shell, run at the end with the root as $1.
    Returns its folder."""
    directory = os.path.join(lab.directory, "root")
    os.mkdir(directory)
    run("mount", "-t", "tmpfs", "-o", "mode=755,size=6G", "fresh", directory)
    bootstrap(directory, RELEASE, packages, hooks)
    return directory


def bootstrap(directory, release, packages, hooks=(), options=()):
    """Installs Debian's smallest system and `packages` in the directory. No service starts meanwhile."""
    quiet = 'printf "#!/bin/sh\\nexit 101\\n" >"$1/usr/sbin/policy-rc.d"; chmod 755 "$1/usr/sbin/policy-rc.d"'
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as own:  # a mirror, a proxy: as this machine has them
        own.writelines(line + "\n" for line in run("apt-config", "dump").splitlines() if line.startswith("Acquire::"))
        own.flush()
        command = ["mmdebstrap", "--variant=minbase", "--format=directory", "--include=" + ",".join(packages),
                   "--aptopt=" + own.name, "--dpkgopt=force-unsafe-io", "--essential-hook=" + quiet, *options]
        command += ["--customize-hook=" + hook for hook in (*hooks, 'rm "$1/usr/sbin/policy-rc.d"')]
        run(*IDLE, "unshare", "--mount", *command, release, directory, *mirror(), *security_mirror(release))
    with open(directory + "/etc/hosts", "w", encoding="utf-8") as f:
        f.write("127.0.0.1 localhost\n::1 localhost ip6-localhost\n")


def typed(root, *command, cache=None):
    """Runs a command there, with this machine's network, as an administrator does before the next boot.
    `cache` is a directory of this machine, which the command sees as /mnt."""
    inside = 'mount -t proc proc "$0/proc" && mount --rbind /dev "$0/dev" && exec chroot "$0" "$@"'
    if cache:
        inside = 'mount --bind %s "$0/mnt" && %s' % (shlex.quote(cache), inside)
    return run(*IDLE, "unshare", "--mount", "sh", "-c", inside, root, "env", "-i", "HOME=/root", "PATH=/usr/sbin:/usr/bin", *command)


def starts(root):
    """The services that are enabled in the root."""
    return run("find", root + "/etc/systemd/system", "-name", "*.service").split()
