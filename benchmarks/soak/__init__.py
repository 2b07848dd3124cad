"""Hours of traffic, maintenance and faults on three nodes."""
