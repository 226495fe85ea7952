"""The rows of a database cannot be read between the nodes. On a kernel without IPsec, that takes the servers' TLS.
tests/guest/test_encryption.py tests IPsec on every computer."""
import json

import pytest

import databases
from databases_haven import ALL_ENGINES, GROUP, make_cluster, missing
from lab import wait_for
from lab.capture import Capture

pytestmark = pytest.mark.memory
OLD_TABLE, NEW_TABLE = "customers", "haven_rows"
WITHOUT_TLS = {"postgresql": {"ssl": "off"}}


def wait_synchronous(c):
    wait_for(lambda: [copy["counts"] for copy in c.group_status(GROUP)["copies"]] == [True, True], 120,
             lambda: "both copies are synchronous\n" + c.story(), 0.2)


def replicate(lab, engine, **cluster):
    """Returns the cluster and the markers seen during the first copy, the writes and a second copy."""
    if missing(engine):
        pytest.skip(missing(engine))
    c = make_cluster(lab, engine, settings=WITHOUT_TLS.get(engine), **cluster)
    capture = Capture(lab, OLD_TABLE, NEW_TABLE)
    c.start(timeout=120)
    wait_synchronous(c)
    writer = databases.Writer(lab.add_client(), engine, c.address, interval=0.05, **ALL_ENGINES[engine].client)
    writer.wait_commit()
    c.haven("database", "rebuild", GROUP, "beta")
    wait_synchronous(c)
    writer.wait_commit()
    databases.check([writer])
    assert capture.tcp_bytes + capture.esp_bytes > 1 << 20
    return c, capture.take()


@pytest.mark.parametrize("engine", ALL_ENGINES)
def test_replication_is_encrypted_by_default(lab, engine):
    c, found = replicate(lab, engine)
    assert found == set()
    problems = json.loads(c.haven("health", "--json", check=False).stdout)["problems"]
    assert not [problem for problem in problems if "encrypt" in problem["code"]]


def test_the_capture_finds_the_rows_without_encryption(lab):
    assert replicate(lab, "postgresql", timing={"dead": "3s", "encryption": "no"})[1] == {OLD_TABLE, NEW_TABLE}
