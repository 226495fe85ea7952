"""Hands the only synchronous role of MariaDB or MySQL from one replica to the other."""
from lab import now


def hand_role_back_and_forth(c, writer, synchronous, third):
    """alpha is the primary. Its status is read without a pause, because a gap could be short."""
    def wait_replaced(by, began):
        def has_role(status):
            counting = [copy["node"] for copy in status["groups"][0]["copies"] if copy["counts"]]
            assert len(counting) == 2, "the primary has no synchronous replica\n" + c.story()
            return by in counting
        while not has_role(c["alpha"].status()):
            assert now() < began + 60, c.story()
        writer.wait_commit()
        print("handover to %s: %.2f s without a commit" % (by, writer.longest(began)))

    for old, new in (synchronous, third), (third, synchronous), (synchronous, third):
        began = now()
        c.haven("standby", old)
        wait_replaced(new, began)
        c.haven("online", old)
