"""Composes and loads configurations."""


def group(name, *lines):
    return "group %s {\n    nodes = {alpha, beta}\n%s}\n" % (name, "".join("    %s\n" % line for line in lines))


def take(c, text):
    """The file as it was imported, with the lab's key."""
    lines = text.splitlines()
    assert lines[0].startswith("cluster ") and lines[0].endswith("}"), lines[0]
    lines[0] = lines[0].replace("{", "{ key = %s " % c.key_path, 1)
    c.reconfigure("\n".join(lines) + "\n")
