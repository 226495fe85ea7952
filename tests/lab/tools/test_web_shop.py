"""The limits of docs/web-shop.md. tests/fresh/test_tutorials.py executes the page."""
import glob
import os
import re

import manual_page as page
from lab.tools import ROOT

PAGE = "docs/web-shop.md"


def test_the_guide_stays_short():
    steps = page.steps(PAGE)
    setup = steps[:next(i for i, step in enumerate(steps) if step.head == "fail web1")]
    assert sum(len(step.body) for step in setup if step.kind == "sh") <= 12
    with open(os.path.join(ROOT, PAGE), encoding="utf-8") as f:
        assert len(f.read().split()) <= 1200


def test_cron_finds_haven_in_every_example():
    """cron's own PATH is /usr/bin:/bin."""
    examples = []
    for path in glob.glob(ROOT + "/docs/*.md"):
        with open(path, encoding="utf-8") as f:
            examples += [block for block in f.read().split("```")[1::2] if re.search(r"(?m)^[\d*].* \* +\w+ +haven ", block)]
    assert len(examples) > 1
    assert [block for block in examples if not re.search(r"(?m)^PATH=/usr/local/sbin:.*:/usr/sbin:", block)] == []
