"""An I/O error of haven-data is reported, and is not taken for a verdict on the data."""
import pytest

from database_cluster import BOTH, Database
from databases_haven import GROUP
from io_errors import IOErrors
from lab import wait_for
from lab.health import problems

pytestmark = pytest.mark.memory
FILES = {"postgresql": ["standby.signal", "haven.unlogged", "haven_hba.conf", "haven.promoted", "haven.mark"],
         "mariadb": [".haven/group", ".haven/outside", ".haven/crashed", ".haven/history", "haven.mark"]}


def data_path(db, name):
    return "%s/%s" % (db.sql("beta", "show data_directory") if db.engine == "postgresql" else "/srv/data", name)


@BOTH
def test_an_unreadable_marker_only_delays_the_failover(request, lab, engine):
    db = Database(request, lab, engine, "")
    db.c.witness.wait_state("lab", "voter")
    with db.written():
        with IOErrors(db.c.machine("beta"), "haven-data", "openat", [data_path(db, "haven.mark")], "ENFILE") as errors:
            db.c.power_cut("alpha")
            errors.wait(errors.count() + 5)
        db.c.wait_group(GROUP, "beta")


@BOTH
def test_unreadable_files_leave_the_replica_alone(request, lab, engine):
    db = Database(request, lab, engine, "")
    c, server = db.c, db.server("beta")
    with db.written():
        logged = len(c["beta"].log())
        for name in FILES[engine]:
            with IOErrors(c.machine("beta"), "haven-data", "%file", [data_path(db, name)]) as errors:
                errors.wait(2)
                assert "haven-data: " not in c["beta"].log()[logged:], name
                if name == "haven.mark":
                    c.wait_status(lambda s: "haven.mark" in str(problems(s, "data-promotion-blocked")), "the error is reported")
        c.wait_status(lambda s: not problems(s, "data-promotion-blocked"), "the problem ends")
        assert "haven-data: " not in c["beta"].log()[logged:]
        c.move_when_fit(GROUP, "beta")
        assert db.server("beta") == server


def test_mariadb_does_not_start_before_its_markers_are_on_disk(request, lab):
    db = Database(request, lab, "mariadb", "")
    beta = db.c.machine("beta")
    with IOErrors(beta, "haven-data", "fsync", ["/srv/data/.haven"]):
        beta.kill(db.server("beta"))
        wait_for(lambda: "Input/output error" in db.text("beta"), 30, lambda: "the error is reported: " + db.text("beta"))
        assert not db.server("beta")
    db.wait_primary("alpha")


def test_a_primary_reports_that_it_cannot_protect_unreplicated_data(request, lab):
    db = Database(request, lab, "postgresql", "")
    alpha, marker = db.c.machine("alpha"), data_path(db, "haven.unique")
    with db.written(), IOErrors(alpha, "haven-data", "openat", [marker]):
        db.c["beta"].stop()
        db.c.wait_status(lambda s: marker in str(problems(s, "data-promotion-blocked")), "the error is reported")
    wait_for(lambda: alpha.run("test", "-e", marker, check=False).returncode == 0, 30, "the marker is created")
