"""Waits for entries of the cluster's list of problems. `c` is a cluster; `names` are nodes, by default all that run."""

DETECTION = 60  # seconds within which every node must name a problem, and within which it must clear


def problems(status, code=None, **members):
    """The confirmed problems of a status that have this code and these members, such as node="beta"."""
    return [p for p in status["problems"] if code in (None, p["code"]) and all(p[key] == value for key, value in members.items())]


def wait_healthy(c, names=None):
    """Until all readiness checks have passed and no problem is listed or suspected."""
    return c.wait_status(lambda s: s["health"] == "ok", "the cluster is healthy", names, DETECTION)


def wait_problem(c, code, names=None, **members):
    """Until every node lists the problem. Returns it."""
    status = c.wait_status(lambda s: problems(s, code, **members), "problem %s %s is listed" % (code, members), names, DETECTION)
    problem = problems(status, code, **members)[0]
    assert problem["cause"] and problem["remedy"] and problem["object"] and problem["since_us"] > 0, problem
    assert status["health"] in ("warning", "critical"), status["health"]
    return problem


def wait_cleared(c, code, names=None, **members):
    return c.wait_status(lambda s: not problems(s, code, **members), "problem %s %s has cleared" % (code, members), names, DETECTION)


def check_detected(c, fault, repair, code, **members):
    """One row of the readiness matrix: every node names the fault, and the cluster is healthy again after the repair."""
    wait_healthy(c)
    fault()
    problem = wait_problem(c, code, **members)
    repair()
    wait_healthy(c)
    return problem


def wait_cause(c, code, text, **members):
    def listed(status):
        return [p for p in problems(status, code, **members) if text in p["cause"]]
    return listed(c.wait_status(listed, "%s names %r" % (code, text), None, DETECTION))[0]
