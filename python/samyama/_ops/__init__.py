"""Operator tools: cluster membership and diagnosis, offline inspection, salvage and load generation."""
