"""docs/events-and-metrics.md lists exactly the event kinds, codes and metrics that the source defines."""
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PAGE = (ROOT / "docs/events-and-metrics.md").read_text(encoding="utf-8")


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
    types = re.findall(r'struct resource_type \w+ = \{\s*\.name = "(\w+)"', source("resource/types/*/settings.c"))
    assert types
    kinds |= set(types) - {"postgresql", "mariadb"} | {"database"}
    assert first_column(section("Events")) == kinds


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


def test_every_metric_is_documented_with_its_type() -> None:
    text = source("tools/web/metrics.c")
    metrics = dict(re.findall(r'"(\w+)",\s*"(gauge|counter|summary|histogram)"', text))
    metrics.update((name, "gauge") for name in re.findall(r'\b(?:print_gauge\(\s*to|print_states\(.*?\)),\s*"(\w+)"', text))
    assert dict(re.findall(r"(?m)^\| `haven_(\w+)` \| (\w+) \|", section("Metrics"))) == metrics


def test_the_dashboard_compares_existing_codes() -> None:
    compared = set(re.findall(r'"([^"]+)"', "".join(re.findall(r"_CODES = \[(.*?)\]", source("tools/web/page/*.js")))))
    assert compared and compared <= set(table(source("cluster/reason_code.c"), "CODE_").values())
