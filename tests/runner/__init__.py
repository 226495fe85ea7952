"""The test runner. tests/all is its command, and tests/README.md its manual."""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "lab"))  # for the module `sharing`
