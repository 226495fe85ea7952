"""The Makefile on a system without apt, where some libraries are missing or the default compiler is too old."""
import glob
import os
import shutil
import subprocess

import pytest

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "../../.."))
COMPILER = shutil.which(subprocess.check_output([ROOT + "/packaging/compiler"], text=True).split()[-1])
GCC_12 = "-U__GNUC__ -D__GNUC__=12 -U__clang_major__"
GCC_16 = "-U__GNUC__ -D__GNUC__=16 -U__clang_major__"
CLANG_21 = "-U__GNUC__ -D__GNUC__=4 -U__clang_major__ -D__clang_major__=21"
CLANG_22 = "-U__GNUC__ -D__GNUC__=4 -U__clang_major__ -D__clang_major__=22"


def system_without(tmp_path, *libraries):
    """An environment with this machine's programs except apt and dpkg, and its libraries except the named ones."""
    programs, descriptions = tmp_path / "bin", tmp_path / "pkgconfig"
    programs.mkdir()
    descriptions.mkdir()
    for name in os.listdir("/usr/bin"):
        if not name.startswith(("apt", "dpkg")):
            (programs / name).symlink_to("/usr/bin/" + name)
    search = subprocess.check_output(["pkg-config", "--variable=pc_path", "pkg-config"], text=True).strip()
    for directory in reversed(search.split(":")):
        for path in glob.glob(directory + "/*.pc"):
            if os.path.basename(path).removesuffix(".pc") not in libraries and os.path.exists(path):
                shutil.copy(path, descriptions)
    return {"PATH": str(programs), "PKG_CONFIG_LIBDIR": str(descriptions), "CC": COMPILER}


def make_deps(environment):
    return subprocess.run(["make", "-s", "-C", ROOT, "deps"], env=environment, capture_output=True, text=True, check=True).stdout


def test_missing_libraries_are_named_with_their_packages(tmp_path):
    assert make_deps(system_without(tmp_path, "libuv", "libxxhash")).splitlines() == [
        "required library libuv is missing",
        "optional library libxxhash is missing; haven will lack file mirroring",
        "On RHEL, enable the CRB and EPEL repositories and run: dnf install libuv-devel xxhash-devel"]


def test_nothing_is_printed_if_nothing_is_missing(tmp_path):
    assert make_deps(system_without(tmp_path)) == ""


def add_compilers(directory, compilers):
    for name, macros in compilers.items():
        (directory / name).unlink(missing_ok=True)
        (directory / name).write_text('#!/bin/sh\nexec %s %s "$@"\n' % (COMPILER, macros), encoding="utf-8")
        (directory / name).chmod(0o755)


@pytest.mark.parametrize("compilers, environment, chosen", [
    ({"cc": GCC_16, "clang-22": CLANG_22}, {}, "cc"),
    ({"cc": GCC_12, "gcc-16": GCC_16, "clang-22": CLANG_22}, {}, "gcc-16"),
    ({"cc": GCC_12, "clang": CLANG_21, "clang-22": CLANG_22}, {}, "clang-22"),
    ({"cc": GCC_16}, {"CC": "ccache other"}, "ccache other")])
def test_the_first_compiler_that_is_new_enough_is_chosen(tmp_path, compilers, environment, chosen):
    add_compilers(tmp_path, compilers)
    assert subprocess.check_output([ROOT + "/packaging/compiler"], env={"PATH": str(tmp_path), **environment}, text=True) == chosen + "\n"


def test_a_system_with_only_old_compilers_is_told_what_it_needs(tmp_path):
    environment = system_without(tmp_path) | {"CC": ""}
    add_compilers(tmp_path / "bin", {"cc": GCC_12, "gcc": GCC_12, "gcc-16": GCC_12, "clang": CLANG_21, "clang-22": CLANG_21})
    assert make_deps(environment) == "required compiler is missing: install GCC 16, Clang 22 or a later version\n"
