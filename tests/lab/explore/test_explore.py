"""Runs the explorer: the shrunk cases of past faults, and ten minutes of random scenarios. Also tests the explorer itself."""
import glob
import json
import os
import types

import pytest

from explore import scenario
from explore.client import Client
from explore.search import Search, describe, missing
from explore.trial import run_scenario
from lab import build
from lab.ask import Claim
from lab.seed import choose_seed

CASES = sorted(glob.glob(os.path.join(os.path.dirname(__file__), "cases", "*.json")))


@pytest.mark.parametrize("path", CASES, ids=[os.path.basename(path).removesuffix(".json") for path in CASES])
def test_case(path):
    with open(path, encoding="utf-8") as f:
        s = json.load(f)
    if missing(s):
        pytest.skip(missing(s))
    result = run_scenario(s)
    assert not result["property"], describe(s, result, path)


def test_fixed_seeds(tmp_path):
    """These scenarios are short. Choose others if a change of the generator makes them long."""
    with Search(str(tmp_path), jobs=3) as search:
        _, failures = search.run(map(scenario.generate, (2966, 3458, 1776)))
    assert failures == 0, "".join(path.read_text() for path in tmp_path.glob("*.txt"))


def test_random_scenarios():
    with Search(os.path.join(build(), "explore"), jobs=3) as search:
        count, failures = search.run(search.new_scenarios(10, choose_seed()))
    print(search.coverage())
    assert count > 0 and failures == 0


def test_a_seed_determines_a_valid_scenario_whose_actions_all_end():
    for seed in range(500):
        s = scenario.generate(seed)
        assert s == json.loads(json.dumps(scenario.generate(seed)))
        for each in [s, *scenario.simpler(s)]:
            assert scenario.is_valid(each)
            assert {step["id"] for step in each["history"] if "do" in step} == {step["end"] for step in each["history"] if "end" in step}


@pytest.mark.parametrize("answers, has_two_owners", [("a a b b b", False), ("a ab b b", False), ("a b b b b b a a a a a b", False),
                                                     ("a ab ab ab b", True)])
def test_answers_in_turn_are_two_owners_and_moves_are_not(answers, has_two_owners):
    claims = [Claim(0.05 * i, "arp", node) for i, nodes in enumerate(answers.split()) for node in nodes]
    assert bool(Client.find_two_owners(types.SimpleNamespace(claims=lambda: claims))) == has_two_owners
