"""tests/code-changes tells a change of code from a change of comments."""
import pathlib
import shutil
import subprocess

import pytest

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "code-changes"
SOURCE = '#define F(x) x\nint a = b + +c; /* note */\nchar *s = "/* text */ x";\n'
pytestmark = pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")


@pytest.mark.parametrize("old, new, is_listed", [
    ("note", "a longer\n * note", False),
    (" /* note */", "", False),
    ("int a", "/* new */\nint\n        a", False),
    ("F(x) x", "F(x) \\\n x /* one\n * two */", False),
    ("b + +c", "b ++c", True),
    ("F(x)", "F (x)", True),
    ("x\nint", "x int", True),
    ("text", "other", True),
    ("*/ x", "*/  x", True),
    ("note", "NOLINT", True),
])
def test_only_changes_of_code_are_listed(tmp_path, old, new, is_listed):
    def run(*command):
        return subprocess.run(command, cwd=tmp_path, check=True, capture_output=True, text=True).stdout

    (tmp_path / "a.c").write_text(SOURCE)
    run("git", "init", "-q")
    run("git", "add", "a.c")
    tree = run("git", "write-tree").strip()
    assert old in SOURCE
    (tmp_path / "a.c").write_text(SOURCE.replace(old, new))
    assert run(SCRIPT, tree) == ("a.c\n" if is_listed else "")
