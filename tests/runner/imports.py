"""Finds the Python sources that a lab or guest test uses."""
import functools
import glob
import os
import pathlib
import re


@functools.cache
def read(path):
    return pathlib.Path(path).read_text(encoding="utf-8")


@functools.cache
def modules():
    return {path: os.path.basename(path.removesuffix("/__init__.py").removesuffix(".py"))
            for suite in ("lab", "guest") for path in glob.glob("tests/%s/**/*.py" % suite, recursive=True)}


@functools.cache
def direct_imports(path):
    """The modules that a file imports, or names as a script."""
    lines = re.findall(r'^ *(?:from \S+ import (?:\([^)]*|.*)|import .*)|\w+\.py"', read(path), re.M)
    words = set(re.findall(r"\w+", " ".join(lines)))
    return {module for module, name in modules().items() if name in words and module.startswith(("tests/lab/", path[:10]))}


def source_with_helpers(path):
    found, waiting = set(), {path} & modules().keys()
    while waiting:
        found |= waiting
        waiting = set().union(*map(direct_imports, waiting)) - found
    return "".join(read(file) for file in found if file == path or "/test_" not in file)
