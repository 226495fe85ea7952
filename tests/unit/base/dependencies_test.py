"""The Makefile on a system without apt, where some libraries are missing."""
import glob
import os
import shutil
import subprocess

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "../../.."))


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
    return {"PATH": str(programs), "PKG_CONFIG_LIBDIR": str(descriptions)}


def make_deps(environment):
    return subprocess.run(["make", "-s", "-C", ROOT, "deps"], env=environment, capture_output=True, text=True, check=True).stdout


def test_missing_libraries_are_named_with_their_packages(tmp_path):
    assert make_deps(system_without(tmp_path, "libuv", "libxxhash")).splitlines() == [
        "required library libuv is missing",
        "optional library libxxhash is missing; haven will lack file mirroring",
        "On RHEL, enable the CRB and EPEL repositories and run: dnf install libuv-devel xxhash-devel"]


def test_nothing_is_printed_if_nothing_is_missing(tmp_path):
    assert make_deps(system_without(tmp_path)) == ""
