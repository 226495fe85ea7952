"""The test runner. tests/all is its command, and tests/README.md its manual."""
