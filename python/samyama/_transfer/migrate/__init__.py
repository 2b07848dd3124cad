"""``samyama migrate``: copies a Neo4j database over Bolt, and reports incompatibilities beforehand.

:mod:`endpoint` accesses either side. :mod:`plan` collects :mod:`findings` about the :mod:`schema` and :mod:`roles`,
and :mod:`queries` about an application. :mod:`comparison` verifies the copy, and :mod:`migration` runs the steps.
"""
