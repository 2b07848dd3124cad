"""The openCypher TCK against Samyama: ``python -m tests.embedded.tck`` runs it, ``make long NAME=tck`` runs all of it.

The suite is written in Gherkin. ``suite`` finds and expands scenarios, ``steps`` parses their steps, and
``literals`` and ``values`` handle table cells. ``runner`` runs a scenario through an adapter (``embedded``,
``bolt``), and ``report`` summarizes. ``test_runner`` checks that injected errors are caught, and ``test_scenarios``
runs the suite embedded.

Only the one scenario that the suite marks ``@ignore`` is skipped.
"""
