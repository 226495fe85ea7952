"""docs/events-and-metrics.md lists exactly the event kinds, codes and metrics that the source defines."""
import re
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
PAGE = (ROOT / "docs/events-and-metrics.md").read_text(encoding="utf-8")


@pytest.fixture
def copy(tmp_path: Path) -> Path:
    """A tree with the generator, its pages and some of its sources."""
    for path in ("packaging/make-reference", "docs/problems.md", "docs/events-and-metrics.md", "src/cluster/reason_code.c",
                 "src/api/error.c", "src/tools/web/metric_list.def", "src/base/problem/problems.def", "src/config/ports.def",
                 "docs/ports-and-files.md"):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / path, tmp_path / path)
    assert generate(tmp_path).returncode == 0
    return tmp_path


def source(*patterns: str) -> str:
    return "".join(path.read_text(encoding="utf-8") for pattern in patterns for path in sorted((ROOT / "src").glob(pattern)))


def section(title: str) -> str:
    """The text under a second-level heading."""
    return PAGE.split("\n## %s\n" % title)[1].split("\n## ")[0]


def first_column(text: str) -> set[str]:
    return set(re.findall(r"(?m)^\| `([^`]+)` \|", text))


def table(text: str, prefix: str) -> dict[str, str]:
    """The entries `[PREFIX_X] = "name"` of a C array, without those whose name is empty."""
    return dict(re.findall(r'\[(%s\w+)\] = "([^"]+)"' % prefix, text))


def enumerators(text: str, prefix: str) -> set[str]:
    return set(re.findall(r"\b%s\w+" % prefix, text)) - {prefix + "NONE", prefix + "COUNT"}


def event_codes() -> set[str]:
    return set(re.findall(r"(?m)^\| `[^`]+` \| `([^`]+)` \|", section("Events").split("\n### ")[0])) | {"resource-notice"}


def test_every_event_kind_is_documented() -> None:
    kinds = set(table(source("cluster/cluster.c"), "EVENT_").values()) - {"trace"}
    for argument in re.findall(r"\bcore_log_event\(\s*[\w>-]+,([^,]+),", source("daemon/core/**/*.c")):
        kinds |= set(re.findall(r'"([^"]+)"', argument))
    assert first_column(section("Events").split("\n### ")[0]) == kinds


def test_every_code_is_named_used_and_documented() -> None:
    names = table(source("cluster/reason_code.c"), "CODE_")
    assert set(names) == enumerators(source("cluster/reason_code.h"), "CODE_")
    users = source("cluster/**/*.c", "daemon/core/**/*.c").replace(source("cluster/reason_code.c"), "")
    assert enumerators(users, "CODE_") == set(names)
    assert event_codes() | first_column(section("State codes")) == set(names.values())
    assert max(map(len, names.values())) < 32, "a code must fit VIEW_CODE"


def test_every_code_of_an_event_is_documented_as_one() -> None:
    names = table(source("cluster/reason_code.c"), "CODE_")
    arguments = re.findall(r"\b(?:cluster_log|core_log_event)\(\s*[\w>-]+,[^,]+,([^,]+),", source("cluster/**/*.c", "daemon/core/**/*.c"))
    used = {names[code] for code in enumerators(" ".join(arguments), "CODE_")}
    assert len(used) > 50 and used <= event_codes()


def test_every_error_code_is_named_and_documented() -> None:
    names = table(source("api/error.c"), "API_ERROR_")
    assert set(names) == enumerators(source("api/error.h"), "API_ERROR_")
    assert first_column(section("Error codes")) == set(names.values())


def test_every_metric_is_printed_and_documented() -> None:
    printed = re.findall(r'(?:print_(?:gauge|metric_header)\(\s*to,\s*|print_states\(.*?\),\s*|\{(?="(?:virtual|real_server)_))"(\w+)"',
                         source("tools/web/metrics.c"))
    assert first_column(section("Metrics")) == {"haven_" + name for name in printed}


def generate(root: Path, *options: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([root / "packaging/make-reference", *options], capture_output=True, text=True)


def test_generated_tables_are_up_to_date() -> None:
    done = generate(ROOT, "--check")
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("path, old, new", [
    ("src/cluster/reason_code.c", "@node: ", "@node: Changed. "),
    ("src/api/error.c", "/* Manual: ", "/* Manual: Changed. "),
    ("src/base/problem/problems.def", "/* Manual: ", "/* Manual: Changed. "),
    ("src/tools/web/metric_list.def", "Always 1.", "Changed. ")])
def test_changed_description_fails_the_check_until_the_tables_are_generated(copy: Path, path: str, old: str, new: str) -> None:
    (copy / path).write_text((copy / path).read_text(encoding="utf-8").replace(old, new), encoding="utf-8")
    done = generate(copy, "--check")
    assert done.returncode == 1 and "run 'make reference'" in done.stderr
    assert generate(copy).returncode == 0 and generate(copy, "--check").returncode == 0
    assert any("| Changed. " in page.read_text(encoding="utf-8") for page in (copy / "docs").iterdir())


def test_problem_without_a_description_is_refused(copy: Path) -> None:
    (copy / "src/base/problem/problems.def").write_text('PROBLEM(problem_new, "new", WARNING)', encoding="utf-8")
    done = generate(copy)
    assert done.returncode == 1 and "problems.def: 'new' needs a comment" in done.stderr


def test_the_dashboard_compares_existing_codes() -> None:
    compared = set(re.findall(r'"([^"]+)"', "".join(re.findall(r"_CODES = \[(.*?)\]", source("tools/web/page/*.js")))))
    assert compared and compared <= set(table(source("cluster/reason_code.c"), "CODE_").values())
