"""Benchmarks, which are not part of the wheel. ``make bench`` lists them."""
