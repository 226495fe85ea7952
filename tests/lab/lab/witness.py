"""A witness in the lab: havend --witness on a machine of its own.

    witness = Witness(lab)                         # the machine, 10.77.0.240
    c = cluster(arbiter=witness.arbiter())
    witness.serve("lab", c.key_path)               # after the key is there
    witness.start()"""
import functools
import hashlib
import json
import os
import re
import shutil

from .clock import run_process, wait_for
from .haven import haven_program, havend_program


def voting_keys(cluster, key_file):
    """The key file of a witness, for the text of the nodes' key file."""
    def derive(secret, purpose):
        return hashlib.blake2b(b"%s\0%s/witness\0" % (purpose, cluster.encode()), key=bytes.fromhex(secret), digest_size=32).digest()

    return "".join("witness %d %s\n" % (int.from_bytes(derive(secret, b"haven packet key id 1")[:4], "big"),
                                        derive(secret, b"haven packet seal 1").hex())
                   for secret in re.findall(r"(?m)^\d+ (\w{64})", key_file))


@functools.cache
def has_voting_keys(havend):
    """False for an earlier release."""
    haven = os.path.join(os.path.dirname(havend), "haven")
    return os.path.exists(haven) and "--witness" in run_process([haven, "keygen", "--help"], 60).stdout


class Witness:
    def __init__(self, lab, number=240):
        self.lab = lab
        self.machine = lab.add_machine("witness%d" % number, number, lab.networks)
        self.run_dir = os.path.join(self.machine.directory, "run")
        # it gives up root: what is above its directory must let it through
        self.state_dir = os.path.join(self.machine.directory, "state")
        self.socket = os.path.join(self.run_dir, "witness.sock")
        self.config = os.path.join(self.machine.directory, "witness.conf")
        self.clusters, self.cluster_keys = {}, {}
        self.wrap = []  # a command that becomes havend, such as env(1) with variables
        self.program = havend_program()
        self.daemon = None
        lab.witnesses.append(self)

    def arbiter(self):
        return "arbiter witness { address = {%s} }" % ", ".join(self.machine.address.values())

    def serve(self, cluster, key_path, as_is=False):
        """`key_path` has the cluster key. The witness gets the voting key, or with `as_is` that file."""
        self.clusters[cluster] = key_path if as_is or not has_voting_keys(self.program) else self.key_path(cluster)
        self.cluster_keys[cluster] = key_path
        self.derive_keys()
        with open(self.config, "w", encoding="utf-8") as f:
            f.write("".join("cluster %s { key = %s }\n" % pair for pair in self.clusters.items()))

    def key_path(self, cluster):
        return os.path.join(self.machine.directory, cluster + ".key")

    def derive_keys(self):
        for cluster, source in self.cluster_keys.items():
            if os.path.exists(source):
                with open(source, encoding="utf-8") as f:
                    text = voting_keys(cluster, f.read())
                with open(os.open(self.key_path(cluster), os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="utf-8") as f:
                    f.write(text)

    def start(self):
        self.derive_keys()
        os.makedirs(self.run_dir, exist_ok=True)
        self.daemon = self.machine.serve("havend", *self.wrap, self.program, "--witness", "-c", self.config, "-f",
                                         "--run-dir", self.run_dir, "--state-dir", self.state_dir)
        wait_for(lambda: self.status() is not None, 30, lambda: "the witness to answer\n" + self.daemon.output())

    def kill(self):
        self.daemon.kill()

    def lose_state(self):
        shutil.rmtree(self.state_dir)

    def keep_state(self):
        """A backup of its state as it is now, for restore_state()."""
        shutil.copytree(self.state_dir, self.state_dir + ".copy")

    def restore_state(self):
        shutil.rmtree(self.state_dir)
        shutil.copytree(self.state_dir + ".copy", self.state_dir)

    def haven(self, *words):
        return run_process([haven_program(), "-s", self.socket, *words], 180)

    def status(self):
        done = self.haven("status", "--json")
        return json.loads(done.stdout) if done.returncode == 0 else None

    def served(self, cluster):
        status = wait_for(self.status, 30, "the witness to answer")
        return [c for c in status["clusters"] if c["name"] == cluster][0]

    def wait_state(self, cluster, state, timeout=10):
        wait_for(lambda: self.served(cluster)["state"] == state, timeout,
                 lambda: "cluster %s to be %s: %s" % (cluster, state, self.status()))
