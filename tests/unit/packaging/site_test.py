"""The site that `make docs` builds."""
import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
pytestmark = pytest.mark.skipif(not shutil.which("mkdocs"), reason="mkdocs is not installed")


def make_site(root, site):
    return subprocess.run([root / "packaging/make-site", site], capture_output=True, text=True, check=False)


@pytest.fixture
def tree(tmp_path):
    """A source tree with one guide and one manual page."""
    for name in ("packaging", "docs", "man"):
        (tmp_path / name).mkdir()
    shutil.copy(ROOT / "packaging/make-site", tmp_path / "packaging")
    shutil.copytree(ROOT / "packaging/site", tmp_path / "packaging/site")
    (tmp_path / "docs/README.md").write_text("# Index\n\n## Start\n\n[Guide](guide.md#first-step), haven(8)\n")
    (tmp_path / "docs/guide.md").write_text("# Guide\n\n## First step\n")
    (tmp_path / "man/haven.8.scd").write_text("haven(8)\n\n# NAME\n\nSee _guide.md_.\n")
    assert make_site(tmp_path, tmp_path / "site").returncode == 0
    return tmp_path


def test_the_manual_has_no_broken_link_and_its_settings_are_searchable(tmp_path):
    result = make_site(ROOT, tmp_path)
    assert result.returncode == 0, result.stderr
    entries = json.loads((tmp_path / "search/search_index.json").read_text(encoding="utf-8"))["docs"]
    assert any(entry["title"].startswith("dead-least") and entry["location"].startswith("man/haven.conf.5.html#") for entry in entries)
    for page in tmp_path.rglob("*.html"):
        assert not re.search(r'<(script|link|img)\b[^>]*"(https?:)?//', page.read_text(encoding="utf-8")), "%s needs the Internet" % page


@pytest.mark.parametrize("path, text, errors", [
    ("docs/guide.md", "[a](absent.md) [b](#absent) [c](../absent.c)", ["absent.md", "#absent", "../absent.c"]),
    ("docs/guide.md", "haven-absent(5)", ["haven-absent.5"]),
    ("man/haven.8.scd", "_absent.md_ *haven-absent*(5)", ["absent.html", "haven-absent.5"]),
    ("docs/unlisted.md", "# Unlisted", ["does not list unlisted.md"])])
def test_a_broken_link_fails_the_build(tree, path, text, errors):
    with open(tree / path, "a", encoding="utf-8") as file:
        file.write("\n%s\n" % text)
    result = make_site(tree, tree / "site")
    assert result.returncode == 1 and all(error in result.stderr for error in errors), result.stderr


def test_a_numbered_list_keeps_its_numbers(tree):
    with open(tree / "docs/guide.md", "a", encoding="utf-8") as file:
        file.write("\n6. Six.\n\n   A second paragraph.\n7. Seven:\n   - a detail\n8. Eight.\n")
    assert make_site(tree, tree / "site").returncode == 0
    page = (tree / "site/guide.html").read_text(encoding="utf-8")
    items = re.search(r'(?s)<ol start="6">(.*?)</ol>', page)[1]
    assert re.findall(r"<li>\s*(?:<p>)?([\w ]+)", items) == ["Six", "Seven", "a detail", "Eight"]


def test_a_directory_with_other_files_is_not_overwritten(tree):
    assert make_site(tree, tree / "man").returncode == 1
    assert (tree / "man/haven.8.scd").exists()
