"""Random training programs for differential_test.py."""
