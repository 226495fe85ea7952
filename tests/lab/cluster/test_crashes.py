"""havend dies whole, and is started again: by systemd, or by hand."""
import os
import stat


def test_only_root_may_lock_the_run_directory(pair):
    """flock(2) needs no more than to read: whoever could would keep havend from starting again."""
    c = pair()
    lock = os.stat(os.path.join(c["beta"].run_dir, "havend.lock"))
    assert stat.S_IMODE(lock.st_mode) == 0o600 and lock.st_uid == 0
