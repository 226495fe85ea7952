"""Imposes the restrictions of a container runtime on a program."""
import subprocess

import pytest

KIB, MIB = 1024, 1024 * 1024
PODMAN = {"chown", "dac_override", "fowner", "fsetid", "kill", "net_bind_service", "setfcap", "setgid", "setpcap", "setuid", "sys_chroot"}
DOCKER = PODMAN | {"audit_write", "mknod", "net_raw"}
HAVEN = DOCKER | {"net_admin"}  # what the manual tells users of Docker to grant
READ_ONLY = """
for path in /proc/sys $(findmnt -n -t cgroup2 -o TARGET); do
    [ -d "$path" ] || continue  # hidden by a later mount
    mount --bind "$path" "$path"
    mount -o remount,bind,ro "$path"
done
exec "$@"
"""


def limits(memlock):
    command = ["prlimit", "--memlock=%d" % memlock, "--rtprio=0"]
    if subprocess.run([*command, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("RLIMIT_MEMLOCK cannot be raised to %d bytes here" % memlock)
    return command


def container(capabilities, memlock=8 * MIB):
    """A command prefix that imposes the restrictions of a container runtime."""
    return ["unshare", "--mount", "sh", "-ec", READ_ONLY, "sh", *limits(memlock),
            "setpriv", "--inh-caps=-all", "--bounding-set=-all," + ",".join("+" + name for name in sorted(capabilities))]
