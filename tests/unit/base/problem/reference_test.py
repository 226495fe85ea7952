"""The manual lists exactly the problem codes that the source defines."""
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]


def defined():
    """The code and the initializer of every problem type."""
    text = "".join(path.read_text(encoding="utf-8") for path in sorted((ROOT / "src").rglob("*.c")))
    bodies = re.findall(r"const struct problem_type \w+(?:\[\w*\])? = \{(.*?)\};", text, re.S)
    return [(part.split('"')[0], part) for body in bodies for part in re.split(r'\.code\s*=\s*"', body)[1:]]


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
        severity = re.search(r"\.severity\s*=\s*SEVERITY_(\w+)", body)[1].lower().replace("_", "-")
        assert code == "problems-omitted" or "`%s`" % severity in severities[code], code
