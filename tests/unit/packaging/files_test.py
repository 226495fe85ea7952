"""The RPM spec file and the firewalld services agree with the build and with haven's default ports."""
import fnmatch
import json
import os
import re
import subprocess
import xml.etree.ElementTree as xml
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
SPEC = (ROOT / "packaging/haven.spec").read_text(encoding="utf-8")
SERVICES = sorted((ROOT / "packaging/firewalld").glob("*.xml"))


def introspect(subject):
    return json.loads(Path(os.environ["HAVEN_BUILD"], "meson-info", "intro-%s.json" % subject).read_text(encoding="utf-8"))


def expand(path):
    """Replaces the spec's directory macros with the directories of this build."""
    options = {option["name"]: option["value"] for option in introspect("buildoptions")}
    macros = {"_" + name: options[name] for name in ("sbindir", "libdir", "libexecdir", "datadir", "mandir", "includedir")}
    macros |= {"_unitdir": options["systemd-units"] or "lib/systemd/system", "firewalld_services": "lib/firewalld/services"}
    macros |= {"_sysconfdir": "/etc", "preload_dir": "/usr/lib/haven", "_rpmmacrodir": "/usr/lib/rpm/macros.d"}
    return re.sub(r"%\{(\w+)\}", lambda match: os.path.join(options["prefix"], macros[match[1]]), path)


def packaged(installed):
    """The installed files that each %files section selects."""
    for section in re.findall(r"(?ms)^%files[^\n]*\n(.*?)\n\n", SPEC):
        files = set()
        for exclude, pattern in re.findall(r"(?m)^(%exclude )?(%\{.*)$", section):
            matches = set(fnmatch.filter(installed, expand(pattern)))
            assert matches, "%s is not installed" % pattern
            files = files - matches if exclude else files | matches
        yield from files


def test_every_installed_file_is_in_exactly_one_rpm_package():
    """The hook for dpkg is installed only on a system that has dpkg."""
    installed = sorted(set(introspect("installed").values()) - {"/etc/haven", "/etc/dpkg/dpkg.cfg.d/haven"})
    if not all(any(path.endswith(name) for path in installed) for name in ("/haven-mirror", "/haven.8")):
        pytest.skip("this build lacks file mirroring or the manual pages")
    assert sorted(packaged(installed)) == installed


def test_the_spec_has_the_version_and_the_libraries_of_the_build():
    version = introspect("projectinfo")["version"]
    assert re.search(r"(?m)^Version: +(\S+)", SPEC)[1] == version
    assert set(re.findall(r"haven-(\d+\.\d+\.\d+)", (ROOT / "docs/packages.md").read_text(encoding="utf-8"))) == {version}
    text = "".join(path.read_text(encoding="utf-8") for path in [ROOT / "meson.build", *(ROOT / "src").rglob("meson.build")])
    assert set(re.findall(r"\bdependency\('([^']+)'", text)) - {"cmocka", "threads"} <= set(re.findall(r"pkgconfig\((.*)\)", SPEC))


def default_port(section, name="port"):
    path = "src/resource/types/mirror/settings.c" if section == "mirror" else "src/config/schema/schema.c"
    table = (ROOT / path).read_text(encoding="utf-8")
    return int(re.search(r'\{"%s", "%s",[^}]*?\.default_value = "(\d+)"' % (section, name), table)[1])


def expected_ports():
    cluster = default_port("cluster")
    return {"haven": ["%d/udp" % cluster, "%d/tcp" % cluster, "%d/tcp" % (cluster + 1)],
            "haven-mirror": ["%d/tcp" % default_port("mirror")],
            "haven-web": ["%d/tcp" % default_port("web"), "%d/tcp" % default_port("web", "tls-port")],
            "haven-witness": ["%d/udp" % default_port("arbiter witness")]}


def test_the_firewalld_services_and_their_guide_have_the_default_ports():
    ports = {path.stem: ["%(port)s/%(protocol)s" % port.attrib for port in xml.parse(path).findall("port")] for path in SERVICES}
    assert ports == expected_ports()
    guide = (ROOT / "docs/packages.md").read_text(encoding="utf-8")
    for name, numbers in ports.items():
        assert "| `%s` | %s |" % (name, ", ".join(numbers)) in guide


def test_the_documented_containers_start_after_a_reboot():
    guide = (ROOT / "docs/packages.md").read_text(encoding="utf-8")
    commands = [line for line in re.sub(r"\\+\n", "", guide).splitlines() if re.search(r"(docker|podman) run .*havend", line)]
    assert commands and all("--restart unless-stopped" in command and "--tmpfs /run" in command for command in commands)
    assert "WantedBy=multi-user.target" in guide
    assert re.search(r"AddCapability=(.*)", guide)[1].split() == re.findall(r"--cap-add (\w+)", guide)


def test_every_document_that_a_manual_page_or_message_names_is_installed_and_uninstalled(tmp_path):
    build = os.environ["HAVEN_BUILD"]
    subprocess.run(["meson", "install", "-C", build, "--no-rebuild", "--quiet", "--tags", "doc", "--destdir", tmp_path], check=True)
    names = set()
    for page in (ROOT / "man").glob("*.scd"):
        text = page.read_text(encoding="utf-8")
        names |= set(re.findall(r"([a-z][a-z/-]*\.md)", text)) | set(re.findall(r"_(examples[^_ ]*)_", text))
    for source in (ROOT / "src").rglob("*.c"):
        names |= set(re.findall(r'"[^"\n]*?([a-z-]+\.md)\b[^"\n]*"', re.sub(r"(?s)/\*.*?\*/", "", source.read_text(encoding="utf-8"))))
    directory = Path(str(tmp_path) + expand("%{_datadir}/doc/haven"))
    assert "problems.md" in names and [name for name in names if not (directory / name).exists()] == []
    assert "usr/share/doc/haven\n" in (ROOT / "debian/haven-common.install").read_text(encoding="utf-8")
    subprocess.run([ROOT / "packaging/uninstall", build], env=dict(os.environ, DESTDIR=str(tmp_path)), check=True)
    assert list(tmp_path.rglob("*haven*")) == []


def test_make_help_lists_every_target_that_is_not_internal():
    listed = subprocess.run(["make", "-s", "-C", ROOT, "help"], capture_output=True, text=True, check=True).stdout
    targets = set(re.findall(r"(?m)^([a-z][a-z-]*):", (ROOT / "Makefile").read_text(encoding="utf-8")))
    assert targets - set(re.findall(r"(?m)^  (\S+)", listed)) == {
        "with-tests", "configure-clang", "configure-release", "configure-tests", "deps-lint"}


def test_removal_is_refused_while_a_volume_holds_data(tmp_path):
    (tmp_path / "var/lib/haven-data/shop.app").mkdir(parents=True)
    (tmp_path / "var/lib/haven-data/shop.app/volume-in-use").touch()
    environment = dict(os.environ, DESTDIR=str(tmp_path), DPKG_ROOT=str(tmp_path))
    subprocess.run(["sh", ROOT / "debian/haven.prerm", "upgrade", "2"], env=environment, check=True)
    for command in ["sh", ROOT / "debian/haven.prerm", "remove"], [ROOT / "packaging/uninstall", tmp_path]:
        done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == 1 and "a volume holds data" in done.stderr
