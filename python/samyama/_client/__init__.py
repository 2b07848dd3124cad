"""Embedded and remote clients, with their sessions, results and retries."""
