"""Load balancing in kernels that have IPVS: two directors with kernels of their own, two real servers, one client."""
import os
import signal

import pytest

from guest.ipvs_farm import DIRECT, DIRECT6, NAT, Farm, Held
from lab import now, wait_for


def program(name):
    return os.path.join(os.environ["HAVEN_BUILD"], name)


@pytest.fixture
def farm(lab, guest):
    return Farm(lab, guest)


def test_the_kernels_table_is_what_was_made_and_what_ipvsadm_sees(guest):
    alpha = guest("alpha", modules=["ip_vs"])
    alpha.boot()
    alpha.wait()
    # in a network of its own
    done = alpha.run(program("tests/unit/resource/director/director-kernel"), timeout=600, check=False)
    print(done.stdout)
    assert done.returncode == 0, done.stdout + done.stderr


def test_clients_are_served_by_rewriting_and_directly_while_servers_and_directors_die(farm):
    f = farm
    f.wait_owner("alpha")
    f.wait_table("alpha", f.wanted())
    # the standby has it ready
    f.wait_table("beta", f.wanted())
    assert "standby, ready to take over" in f.haven("beta", "lvs")
    f.wait_all_answers({"one", "two"})
    # drained, it gets nothing new
    drained = f.haven("alpha", "drain %s" % f.servers["two"].address["back"])
    assert "in 1 virtual service;" in drained, drained
    f.wait_table("alpha", [l.replace("-m -w 3", "-m -w 0") for l in f.wanted()])
    assert f.server("alpha", NAT, "two", "back")["state"] == "drained"
    f.haven("alpha", "undrain %s" % f.servers["two"].address["back"])
    f.wait_table("alpha", f.wanted())
    one = f.server("alpha", DIRECT, "one", "front")
    assert (one["state"], one["weight"], one["weight_wanted"], one["forward"]) == ("up", 1, 1, "direct"), one
    assert one["checks"][0]["state"] == "up", one
    # what the kernel counted is read with the table, every ten seconds
    wait_for(lambda: f.server("alpha", DIRECT, "one", "front")["traffic"]["connections"] > 0, 60, "it is counted")
    assert "director front of group lb: active" in f.haven("alpha", "lvs")
    # a server that stands still leaves one table entry, and is quiet in the others
    f.pages["one"].signal(signal.SIGSTOP)
    f.wait_table("alpha", f.wanted(nat=["two"], quiet=["one"]))
    f.pages["one"].signal(signal.SIGCONT)
    f.wait_table("alpha", f.wanted())
    # one that answers wrongly
    f.answer_wrongly("one", True)
    f.wait_table("alpha", f.wanted(nat=["two"], quiet=["one"]))
    f.wait_answers({"two"})
    # the other director sees for itself, in its table too
    f.wait_table("beta", f.wanted(nat=["two"], quiet=["one"]))
    assert f.server("beta", NAT, "one", "back")["state"] == "down"
    # and one that dies
    f.pages["one"].kill()
    f.answer_wrongly("one", False)
    # no more than their handshakes have passed
    held = [Held(f.client, a) for a in (NAT, DIRECT)]
    wait_for(lambda: len(f.directors["beta"].run("ipvsadm -Lnc").stdout.split("ESTABLISHED")) > 2, 20,
             lambda: "beta knows of the connections: " + f.directors["beta"].run("ipvsadm -Lnc").stdout)
    # one is not told of, and its server found by the hash
    f.directors["beta"].run("ipvsadm --stop-daemon backup")
    held.append(Held(f.client, DIRECT6))
    f.directors["beta"].run("ipvsadm --start-daemon backup --mcast-interface back --syncid 7", check=False)
    print("told of the last one:", ":%s " % held[-1].port in f.directors["beta"].run("ipvsadm -Lnc").stdout)
    f.directors["alpha"].kill()
    cut = now()
    f.wait_owner("beta")
    # what had begun goes on
    for h in held:
        h.ask()
    f.wait_table("beta", f.wanted(nat=["two"], quiet=["one"]))
    f.wait_all_answers({"two"})
    print("served again %.1f s after the power cut" % (now() - cut))
    # both are dead: the fallback serves
    f.pages["two"].kill()
    f.wait_table("beta", f.wanted(nat=[], quiet=["one", "two"]))
    wait_for(lambda: f.asked(NAT, 1) == {"sorry"}, 30, lambda: "the fallback serves: %s" % f.asked(NAT, 1))
    f.start("one")
    f.start("two")
    f.wait_table("beta", f.wanted())
    f.wait_answers({"one", "two"})
    # the daemon dies, and is back: nothing happens to the table
    connections = f.server("beta", DIRECT, "one", "front")["traffic"]["connections"]
    f.directors["beta"].run("kill -9 $(pidof haven-core)")
    wait_for(lambda: "lb: active" in f.haven("beta", "lvs", check=False), 30,
             lambda: "the next core answers\n" + f.log("beta"))
    f.wait_owner("beta")
    # a busy machine may bring it back only when its lease is over: then all was released, and began anew
    late = "released by the supervisor" in f.directors["beta"].text("havend.log")
    assert late or f.server("beta", DIRECT, "one", "front")["traffic"]["connections"] >= connections, "it was set up anew"
    # a reload changes what differs, and brings one service more by each scheduler
    f.cluster.configure("beta", f.cluster.text.replace("weight = 3", "weight = 5").replace("virtual mark:7", f.scheduled() + "virtual mark:7"))
    f.wait_answers({"one", "two"})
    f.haven("beta", "reload")
    f.wait_table("beta", [l.replace("-w 3", "-w 5") for l in f.wanted()] + f.scheduled_lines())
    assert f.server("beta", NAT, "one", "back")["traffic"]["connections"] > 0, "it was set up anew"
    f.cluster.configure("beta")
    f.haven("beta", "reload")
    f.wait_table("beta", f.wanted())
    # somebody clears the table: it comes back
    f.directors["beta"].run("ipvsadm -C; ipvsadm -A -t 10.77.9.9:80 -s rr")
    f.wait_table("beta", f.wanted() + ["-A -t 10.77.9.9:80 -s rr"], timeout=60)
    # and what is not ours stays when we go
    f.haven("beta", "stop lb")
    f.wait_table("beta", ["-A -t 10.77.9.9:80 -s rr"])
