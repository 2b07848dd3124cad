"""``samyama migrate``: copies a database of Neo4j over Bolt, and says beforehand what will not work.

:mod:`endpoint` reads either side. :mod:`plan` collects the :mod:`findings` about :mod:`schema` and :mod:`roles`, and
:mod:`queries` those about an application. :mod:`seed` and :mod:`columns` give the graph to the encoder of
``samyama import``. :mod:`comparison` reads both sides again, and :mod:`migration` runs the steps in their order.
"""
