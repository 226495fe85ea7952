"""Replaces haven's programs on a running node, and restarts havend."""
import os
import shutil

import pytest

from .haven import havend_program


def install(node, name, source=None, text=None):
    """Puts a program in its place as a package manager does: a new file under the old name."""
    path = os.path.join(os.path.dirname(node.program), name)
    if text is None:
        shutil.copy2(source, path + ".new")
    else:
        with open(path + ".new", "w", encoding="ascii") as f:
            f.write("#!/bin/sh\n" + text)
        os.chmod(path + ".new", 0o755)
    os.rename(path + ".new", path)


def release(name):
    return os.path.join(os.path.dirname(havend_program()), name)


def earlier_build(variable="HAVEN_EARLIER_BUILD"):
    """The build directory that the variable names, by default that of the previous release. Skips the test without it."""
    if variable not in os.environ:
        pytest.skip(variable + " does not name the build of an earlier release")
    return os.path.abspath(os.environ[variable])


def earlier_havend(variable="HAVEN_EARLIER_BUILD"):
    return os.path.join(earlier_build(variable), "bin", "havend")


def programs():
    """All that a package installs beside havend."""
    there = os.path.dirname(havend_program())
    return [name for name in os.listdir(there) if name.startswith("haven") and os.path.isfile(release(name))
            and os.access(release(name), os.X_OK)]


def me(node):
    return next(n for n in (node.status() or {"nodes": []})["nodes"] if n["self"])


def restart(c, node):
    """haven restart; returns when the cluster is well again. The process stays, its core is another."""
    pid, boot, core = node.pid("supervisor"), me(node)["boot"], node.pid("core")
    node.haven("restart")
    assert node.running() and node.pid("supervisor") == pid
    assert me(node)["boot"] == boot and node.pid("core") != core
    c.wait_well()
