"""Replaces the fixture `lab` in the tests of shared disks."""
import pytest

from lab import Lab

from .shared import NETWORKS


@pytest.fixture
def lab(request):
    """With a network for the disks, and all files in memory."""
    with Lab(NETWORKS, keep=request.config.getoption("--keep"), memory=True) as made:
        yield made
