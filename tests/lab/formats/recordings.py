"""Reads and writes the samples below tests/formats, whose README describes their syntax."""
import hashlib
import pathlib
import re

DIRECTORY = pathlib.Path(__file__).parents[2] / "formats"


def escape(data):
    def replace(match):
        found = match.group()
        if len(found) > 1:
            return b"\\z%d;" % len(found)
        return {b"\n": b"\\n", b"\\": b"\\\\"}.get(found, b"\\x%02x" % found[0])
    return re.sub(rb"\x00{4,}|[^ -~]|\\| \Z", replace, data).decode("ascii")


def unescape(text):
    def replace(match):
        code = match.group(1)
        if code[:1] == b"z":
            return bytes(int(code[1:-1]))
        return bytes.fromhex(code[1:].decode()) if code[:1] == b"x" else {b"n": b"\n", b"\\": b"\\"}[code]
    return re.sub(rb"\\(z\d+;|x..|.)", replace, text.encode("ascii"))


def save(release, name, comment, entries):
    """Writes the sample, which consists of (label, bytes) pairs. An existing sample is never replaced."""
    text = "# %s\n# Recorded from release %s. Do not edit.\n" % (comment, release)
    text += "".join(("%s %s" % (label, escape(data))).rstrip() + "\n" for label, data in entries)
    path = DIRECTORY / release / (name + ".txt")
    path.parent.mkdir(exist_ok=True)
    if not path.exists():
        path.write_text("%s# SHA-256 %s\n" % (text, hashlib.sha256(text.encode()).hexdigest()), encoding="ascii")


def load(name):
    """Returns the (label, bytes) pairs of a sample, such as "4301bd2a/witness.txt"."""
    lines = (line.partition(" ") for line in (DIRECTORY / name).read_text(encoding="ascii").splitlines() if not line.startswith("#"))
    return [(label, unescape(text)) for label, _, text in lines]
