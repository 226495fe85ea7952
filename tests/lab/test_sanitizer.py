"""A sanitizer report fails the test, even if nobody reads the output or the exit status of the process."""
import pytest

from lab import Lab, sanitizer
from lab.tools import ROOT, run

FAULTS = {
    "signed integer overflow": "return 2147483647 + argc;",
    "heap-use-after-free": "char *p = malloc(1); free(p); return *p;",
}


@pytest.mark.parametrize("report", FAULTS)
def test_report_of_an_unprivileged_process_survives_a_power_cut(monkeypatch, report):
    monkeypatch.setattr(sanitizer, "is_sanitized", lambda: True)
    with pytest.raises(AssertionError, match="(?s)sanitizer report on alpha.*" + report), Lab() as lab:
        alpha = lab.add_node("alpha")
        run("clang-22", "-fsanitize=address,undefined", ROOT + "/tests/lab/sanitizer.c", "-xc", "-", "-o", alpha.path("/run/faulty"),
            input="#include <stdlib.h>\nint main(int argc, char **argv) { %s }" % FAULTS[report])
        alpha.run("setpriv", "--reuid=nobody", "--clear-groups", "env", "-i", "/run/faulty", check=False)
        lab.power_cut(alpha)
