"""The manual lists exactly the problem codes that the source defines, and each code has a test."""
import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]


def defined():
    """The code and the initializer of every problem type."""
    text = (ROOT / "src/base/problem/problems.def").read_text(encoding="utf-8")
    return re.findall(r'^PROBLEM\(\w+,\s*"([^"]+)",(.*?)\)$', text, re.S | re.M)


def documented():
    text = (ROOT / "docs/problems.md").read_text(encoding="utf-8").split("\n## Problem codes\n")[1].split("\n## ")[0]
    rows = "".join(re.findall(r"(?m)^\| Code \|.*\n(?:\|.*\n)+", text + "\n"))
    return re.findall(r"(?m)^\| `([^`]+)` \| ([^|]+) \|", rows)


def test_every_code_is_defined_once_and_documented_once():
    codes = sorted(code for code, _ in defined())
    assert len(set(codes)) == len(codes)
    assert sorted(code for code, _ in documented()) == codes
    assert all(re.fullmatch(r"[a-z0-9-]{1,47}", code) for code in codes)


def test_every_type_has_a_remedy_and_its_documented_severity():
    severities = dict(documented())
    for code, body in defined():
        assert ".remedy" in body, code
        severity = re.search(r"\w+", body)[0].lower().replace("_", "-")
        assert code == "problems-omitted" or "`%s`" % severity in severities[code], code


def test_source_uses_every_type_and_defines_no_other():
    text = "".join(path.read_text(encoding="utf-8") for path in (ROOT / "src").rglob("*.[ch]"))
    used = set(re.findall(r"&problem_(\w+)", text))
    reported = set(re.findall(r'"([a-z0-9-]+)"', text))
    assert [code for code, body in defined() if code.replace("-", "_") not in used and not (".helper" in body and code in reported)] == []
    assert re.findall(r'\.code = "([^"]+)",\s*\.severity', text) == []


def test_every_code_is_named_by_a_test():
    """Comments do not count. Neither does the explorer, which only lists the codes that it tolerates."""
    words = set()
    for path in (ROOT / "tests").rglob("*"):
        if path.suffix in (".c", ".py") and path != Path(__file__).resolve() and path.parent.name != "explore":
            comment = r"/\*.*?\*/" if path.suffix == ".c" else r'(?:^ *|  )# [^\n]*|(?:\A|:\n) *""".*?"""'
            words.update(re.findall(r"[\w-]+", re.sub(comment, "", path.read_text(encoding="utf-8"), flags=re.S | re.M)))
    assert [code for code, _ in defined() if not {code, "problem_" + code.replace("-", "_")} & words] == [], "add a test that raises these"


def test_no_source_file_quotes_a_list_of_codes():
    reasons = (ROOT / "src/cluster/reason_code.c").read_text(encoding="utf-8")
    codes = {code for code, _ in defined() if '"%s"' % code not in reasons}
    for path in (ROOT / "src").rglob("*.[ch]"):
        for quoted in re.findall(r'"[a-z0-9 -]+"(?:,\s*"[a-z0-9 -]+")*', path.read_text(encoding="utf-8")):
            assert len(codes & set(re.findall(r"[a-z0-9-]+", quoted))) < 2, "%s: add a column to problems.def" % path


def test_entry_without_a_column_does_not_compile(tmp_path):
    compiler = subprocess.check_output([ROOT / "packaging/compiler"], text=True).split()

    def compiles(columns):
        entry = 'PROBLEM(problem_new, "new", %s, .delay_s = 1, .remedy = "")\n' % ", ".join(columns)
        (tmp_path / "base/problem/problems.def").write_text(entry)
        command = [*compiler, "-std=gnu23", "-fsyntax-only", "-D_GNU_SOURCE", "-I", tmp_path, "-I", ROOT / "src",
                   ROOT / "src/base/problem/type.c"]
        return subprocess.run(command, capture_output=True).returncode == 0

    (tmp_path / "base/problem").mkdir(parents=True)
    complete = ["WARNING", "NO_EFFECT", "SEPARATE", "PLANNED_WORK"]
    assert compiles(complete)
    assert not any(compiles(complete[:i] + complete[i + 1:]) for i in range(len(complete)))
