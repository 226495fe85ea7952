"""The table in tests/formats/README.md lists every format with a sample and a test."""
import collections
import functools
import hashlib
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
SRC, TESTS = ROOT / "src", ROOT / "tests"
FILES = [path for path in TESTS.rglob("*") if path.is_file() and "__pycache__" not in path.parts]
Row = collections.namedtuple("Row", "name version release sources samples test")

VERSIONS = [r"(?:#define|^ +|enum \{) *(?!\w*(?:MIN|MAX|SIZE|DIGITS|EXIT))(?:\w+_)?VERSION(?:_\w+)? +(?:= )?(\d+)\b",
            r'"haven:? (?:[a-z]+ )+(\d+)(?:\\r\\n)?"',  # the greetings of streams, and the purposes of derived keys
            r'#define \w*MAGIC\w* +\w+ +/\* "[a-z]+(\d+)"']
MAGIC = r"""#define \w*MAGIC +["0-9]"""
# These files read the formats of other programs.
FOREIGN = {"database/mysql/binlog.c", "database/postgresql/postgresql_internal.h", "mirror/snapshot/sqlitedb.c", "storage/mount/extfs.c"}


def read_table():
    table = (TESTS / "formats/README.md").read_text(encoding="utf-8").partition("\n## The formats\n")[2]
    cells = [[cell.strip() for cell in line.split("|")[1:-1]] for line in table.splitlines() if line.startswith("|")]
    return [Row(*row) for row in cells[2:]]


ROWS = read_table()


def names(cell):
    return re.findall(r"`(.+?)`", cell)


@functools.lru_cache(maxsize=None)
def find(end):
    found = [path for path in FILES if str(path).endswith("/" + end)]
    assert len(found) == 1, "exactly one path below tests must end with %s, but these do: %s" % (end, found)
    return found[0]


@functools.lru_cache(maxsize=None)
def code_of(path):
    comment = r"/\*.*?\*/" if path.suffix == ".c" else r'^ *#[^\n]*|(?:\A|:\n) *""".*?"""'
    return re.sub(comment, "", path.read_text(encoding="utf-8"), flags=re.DOTALL | re.MULTILINE)


def is_sample(path):
    place = path.parent.relative_to(TESTS)
    if str(place) in ("unit/api/golden", "lab/explore/cases"):  # the expected output of commands, and scenarios
        return False
    return place.name == "golden" or str(place.parent) == "formats" or (
        path.suffix in (".hex", ".json") and place.parts[0] != "guest")


def check_row(row):
    assert re.fullmatch(r"\d+|none", row.version) and re.fullmatch(r"[0-9a-f]{7,}|next", row.release), "invalid version or release"
    assert names(row.sources) and all((SRC / source).is_file() for source in names(row.sources)), "a source file does not exist"
    assert names(row.samples) or row.samples == "in the test", "the format has no sample"
    assert len(names(row.test)) == 2, "the format has no test"
    path, function = find(names(row.test)[0]), names(row.test)[1]
    code = code_of(path)
    if path.suffix == ".c":
        assert "void %s(void **" % function in code and code.count(function) > 1, "%s does not run %s" % (path.name, function)
        code += (path.parent / "meson.build").read_text(encoding="utf-8")
    else:
        assert function.startswith("test_") and "\ndef %s(" % function in code, "%s has no test %s" % (path.name, function)
    for sample in map(find, names(row.samples)):
        assert sample.stat().st_size > 0, "%s is empty" % sample
        name = sample.parent.name + "/" + sample.name if sample.parent.parent.name == "formats" else sample.name
        assert re.search(r"""["'/]%s["']""" % re.escape(name), code), "%s does not read %s" % (path.name, name)


def find_unlisted_samples(rows):
    listed = {find(name) for row in rows for name in names(row.samples)}
    return [str(path.relative_to(TESTS)) for path in FILES if is_sample(path) and path not in listed]


def find_unlisted_versions(rows, source, text):
    own = [row for row in rows if source in names(row.sources)]
    versions = {number for pattern in VERSIONS for number in re.findall(pattern, text, re.MULTILINE)}
    newest = max((int(row.version) for row in own if row.version.isdigit()), default=0)
    return ["%s: version %s" % (source, number) for number in sorted(versions) if int(number) > newest] + [
        source + ": a magic number"] * bool(re.search(MAGIC, text) and not own)


@pytest.mark.parametrize("row", ROWS, ids=lambda row: "%s, version %s" % row[:2])
def test_row_has_a_sample_that_its_test_reads(row):
    check_row(row)


def test_every_sample_has_a_row():
    assert find_unlisted_samples(ROWS) == []


def test_every_version_in_the_source_has_a_row():
    texts = {str(path.relative_to(SRC)): "\n".join(line for line in path.read_text(encoding="utf-8").splitlines()
                                                   if "VERSION" in line or "MAGIC" in line or '"haven' in line)
             for path in SRC.rglob("*.[ch]")}
    assert [found for source, text in texts.items() if source not in FOREIGN for found in find_unlisted_versions(ROWS, source, text)] == []


def test_recordings_are_unchanged():
    for path in TESTS.glob("formats/*/*"):
        text, _, digest = path.read_bytes().rpartition(b"# SHA-256 ")
        assert hashlib.sha256(text).hexdigest().encode() + b"\n" == digest, "%s was edited; restore it, and record a new sample" % path


def test_omissions_are_found():
    row = next(row for row in ROWS if "`document-1.hex`" in row.samples)
    for change, message in (({"samples": ""}, "no sample"), ({"samples": "`absent.hex`"}, "exactly one"),
                            ({"samples": "`ack-1.hex`"}, "does not read"), ({"test": "`document_test.c`, `absent`"}, "does not run")):
        with pytest.raises(AssertionError, match=message):
            check_row(row._replace(**change))
    assert "unit/cluster/golden/document-1.hex" in find_unlisted_samples([other for other in ROWS if other is not row])
    for text in ("#define FORMAT_VERSION 2", "enum { RECORD_VERSION = 2 };", '"haven mirror 2\\r\\n"', '#define MAGIC 0x32 /* "hvk2" */'):
        assert find_unlisted_versions([row], names(row.sources)[0], text) and not find_unlisted_versions(
            [row._replace(version="2")], names(row.sources)[0], text)
    assert find_unlisted_versions(ROWS, "new.c", "#define FILE_MAGIC 0x48415642U")
