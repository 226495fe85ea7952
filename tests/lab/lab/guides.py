"""The notation of commands in the guides."""


def commands(lines):
    """Yields each command of a code block, after the machine that the preceding line `# on MACHINE` names."""
    where = None
    for line in lines:
        if line.startswith("# on "):
            where = line.removeprefix("# on ")
        else:
            assert where, "no machine is named for: " + line
            yield where, line
