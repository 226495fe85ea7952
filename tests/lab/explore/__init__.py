"""Random clusters under random faults, judged from outside. See README.md."""
