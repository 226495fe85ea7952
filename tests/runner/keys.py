"""The key of a case is a digest of its inputs. A recorded result is valid until the key changes."""
import functools
import hashlib
import os
import pathlib
import re
import runpy
import subprocess

c_tokens = runpy.run_path(os.path.join(os.path.dirname(__file__), "../code-changes"))["tokens"]

BUILD = ("meson", "Makefile", "tests/runner/builds.py")
PRODUCT = BUILD + ("src/", "include/", "bin/", "packaging/", "debian/")
PAGES = ("docs/", "man/", "README.md")
LABS = ("tests/lab/", "tests/guest/")
LAB_TOOLS = ("tests/lab", "tests/lab/lab", "tests/lab/simclock", "tests/lab/fake_database")
SIMULATOR = BUILD + ("sim/", "src/base/", "src/cluster/", "src/quorum/disk/", "src/mirror/manifest/", "tests/rules/",
                     "tests/unit/cluster/")
# These directories concern only the lab tests that mention one of the words. All other source files concern all tests.
ENGINES = {
    "src/database/postgresql/": ["postgres"],
    "src/database/postgresql/freebind.c": ["mysql"],
    "src/database/mysql_family/": ["mariadb", "mysql"],
    "src/database/mariadb/": ["mariadb"],
    "src/database/mysql/": ["mysql"],
}
LEAVES = {
    **ENGINES,
    "src/database/drbd/": ["drbd"],
    "src/storage/gluster/": ["gluster"],
    "src/mirror/": ["mirror"],
    "src/net/cloud/helper/": ["cloud"],
    "src/tools/import/": ['"import"', " haven import", "\nhaven import", '"haven import', "haven-import"],
}


def digest(*parts):
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:20]


def mentioned(table, text):
    return {directory for directory, words in table.items() if any(word in text for word in words)}


def machine_state():
    """The versions of the packages that the tests use, and the variables that change what a test does."""
    names = re.findall(r"(?m)(?:^|\| )(\w\S+)", pathlib.Path("packaging/debian-packages.txt").read_text(encoding="utf-8"))
    versions = subprocess.getoutput("dpkg-query --show 'postgresql-[0-9]*' %s 2>/dev/null" % " ".join(names))
    return re.findall(r".*\t.+", versions), sorted(item for item in os.environ.items() if item[0].startswith("HAVEN_"))


class Keys:
    """Reads the work tree in the current directory."""

    def __init__(self, machine):
        listed = subprocess.check_output(["git", "-c", "safe.directory=*", "ls-files", "-z", "-co", "--exclude-standard"], text=True)
        self.texts = {path: pathlib.Path(path).read_text(encoding="latin-1") for path in sorted(listed.split("\0")) if os.path.isfile(path)}
        self.modules = {path: os.path.basename(path.removesuffix("/__init__.py").removesuffix(".py"))
                        for path in self.below(LABS) if path.endswith(".py")}
        self.machine = digest(machine)

    def below(self, prefixes):
        return {path for path in self.texts if path.startswith(tuple(prefixes))}

    @functools.cache
    def of_file(self, path):
        return digest(path, c_tokens(self.texts[path]) if path.endswith((".c", ".h")) else self.texts[path])

    def of_files(self, paths):
        return digest(self.machine, *map(self.of_file, sorted(paths)))

    @functools.cache
    def of_tree(self):
        return digest(self.machine, self.texts)

    @functools.cache
    def of_simulator(self):
        return self.of_files(self.below(SIMULATOR))

    @functools.cache
    def of_unit_tests(self):
        return self.of_files(self.texts.keys() - self.below([*LABS, "tests/fresh/", "tests/skips.txt", "tests/quick.txt", "tests/README"]))

    @functools.cache
    def direct_imports(self, path):
        """The modules that a file imports, or names as a script."""
        lines = re.findall(r'^ *(?:from \S+ import (?:\([^)]*|.*)|import .*)|\w+\.py"', self.texts[path], re.M)
        words = set(re.findall(r"\w+", " ".join(lines)))
        return {module for module, name in self.modules.items() if name in words and module.startswith(("tests/lab/", path[:10]))}

    def imports(self, path):
        found, waiting = set(), {path} & self.texts.keys()
        while waiting:
            found |= waiting
            waiting = set().union(*map(self.direct_imports, waiting)) - found
        return found

    @functools.cache
    def inputs(self, path):
        """The files that a lab test reads besides the product, and the leaf directories that those files mention."""
        shared = self.imports("/".join(path.split("/")[:2]) + "/conftest.py")
        files = self.imports(path) - shared
        code = "".join(self.texts[file] for file in files)
        names = set(re.findall(r"[\w.-]+\.\w+", code))
        files |= {file for file in self.below([*PAGES, "tests/unit/", "tests/lab/tested-agents.md"]) if os.path.basename(file) in names}
        leaves = mentioned(LEAVES, "".join(self.texts[file] for file in files).lower())
        if re.search(r'["/](docs|man)["/]', code):
            files |= self.below(PAGES)
        # The tools at the top of the lab serve all tests. Data in a subdirectory serves the tests beside and above it.
        files |= {file for file in self.below(LABS) if not file.endswith((".py", ".md"))
                  and (os.path.dirname(file) in LAB_TOOLS or file.startswith(os.path.dirname(path)))}
        return files | shared, leaves

    @functools.cache
    def of_lab_file(self, path, engines):
        files, leaves = self.inputs(path)
        if engines:
            leaves = leaves - ENGINES.keys() | engines
        return self.of_files(files | self.below(PRODUCT) - self.below(LEAVES) | self.below(leaves))

    def of_lab_case(self, case):
        """The database tests share helpers that mention all engines. An engine in the name of the case excludes the others."""
        return self.of_lab_file(case.partition("::")[0], frozenset(mentioned(ENGINES, case.lower())))
