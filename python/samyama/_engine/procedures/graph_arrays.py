"""A graph projection as NumPy arrays."""

import math
from collections.abc import Callable, Mapping
from typing import Any

from samyama._base.optional import require

__all__ = ["Buffer", "GraphArrays", "ProjectionBuffers"]

#: The NumPy dtype name, the shape, and the bytes.
Buffer = tuple[str, tuple[int, ...], Any]
#: The graph arrays, the node property arrays, and whether the ids identify stored nodes.
ProjectionBuffers = tuple[dict[str, Buffer], dict[str, Buffer], bool]

#: The approximate number of values per :meth:`GraphArrays.write` transaction.
WRITE_BATCH_VALUES = 8_192
_WRITE = """
    UNWIND range(0, size($ids) - 1) AS i MATCH (n) WHERE id(n) = $ids[i]
    SET n[$key] = $values[i] RETURN count(*) AS written"""


class GraphArrays:
    """A projection in compressed sparse rows (CSR), for n nodes and m relationships. All arrays are read-only.

    A node is identified by its position, from 0 to n - 1. An undirected relationship appears in both directions.
    :meth:`ProcedureContext.projection` creates these objects.

    Attributes:
        ids: The id of each node, ascending. The shape is (n,), and the type int64.
        offsets: Node i has the relationships from ``offsets[i]`` to before ``offsets[i + 1]``. (n + 1,), int64.
        targets: The position of the node to which each relationship leads. (m,), uint32.
        weights: The weight of each relationship, or None if none was requested. (m,), float64.
        properties: The node properties that were requested: (n,) of int64 or float64, or (n, dimension) of float32.
            A missing integer is the minimum int64, and a missing float is NaN.

    Examples:
        >>> @samyama.procedure("example.inDegree", mode="WRITE")
        ... def in_degree(context: samyama.ProcedureContext, name: str) -> None:
        ...     graph = context.projection(name)
        ...     graph.write("degree", graph.to_scipy().sum(axis=0))
        >>> db.register(in_degree)
        >>> _ = db.execute("CREATE (:A)-[:R]->(:B)")
        >>> _ = db.execute("CALL gds.graph.project('all', '*', '*')").consume()
        >>> _ = db.execute("CALL example.inDegree('all')")
        >>> db.execute("MATCH (b:B) RETURN b.degree").value()
        [1.0]
    """

    def __init__(
        self,
        arrays: Mapping[str, Buffer],
        properties: Mapping[str, Buffer],
        write: Callable[..., int],
    ) -> None:
        numpy = require("numpy", "scipy")

        def view(buffer: Buffer) -> Any:
            item_type, shape, data = buffer
            return numpy.frombuffer(memoryview(data).toreadonly(), item_type).reshape(shape)

        self.ids, self.offsets = view(arrays["ids"]), view(arrays["offsets"])
        self.targets = view(arrays["targets"])
        self.weights = view(arrays["weights"]) if "weights" in arrays else None
        self.properties = {key: view(buffer) for key, buffer in properties.items()}
        self._write = write

    def to_scipy(self) -> Any:
        """Return the adjacency matrix, a ``scipy.sparse.csr_array`` of the shape (n, n).

        It shares ``targets`` and ``weights``, unless there are parallel relationships, whose weights are summed.
        Without weights, each relationship counts 1.
        """
        numpy, sparse = require("numpy", "scipy"), require("scipy.sparse", "scipy")
        count, offsets, targets = len(self.ids), self.offsets, self.targets
        if max(count, len(targets)) < 2**31:
            offsets, targets = offsets.astype(numpy.int32), targets.view(numpy.int32)
        weights = numpy.ones(len(targets)) if self.weights is None else self.weights
        matrix = sparse.csr_array((weights, targets, offsets), shape=(count, count))
        if not matrix.has_canonical_format:
            # Many functions of SciPy would do this in place.
            matrix = matrix.copy()
            matrix.sum_duplicates()
        return matrix

    def write(self, key: str, values: Any) -> int:
        """Sets a property on each node in the database, skipping deleted nodes.

        Requires ``mode="WRITE"``. With ``commits=True`` each batch is a separate transaction, so other writes can
        proceed. Otherwise all batches run in the caller's transaction.

        Args:
            key: The name of the property.
            values: A value for each node: a list, or an array of the shape (n,) or (n, dimension).

        Returns:
            The number of nodes that were written.

        Raises:
            ValueError: There is not one value for each node.
        """
        if len(values) != len(self.ids):
            raise ValueError(f"there are {len(values)} values for {len(self.ids)} nodes")
        numbers = math.prod(getattr(values, "shape", ())[1:])
        step = max(1, WRITE_BATCH_VALUES // (1 + numbers))
        batches = (slice(first, first + step) for first in range(0, len(values), step))
        return sum(
            self._write(_WRITE, key=key, ids=self.ids[batch], values=values[batch])
            for batch in batches
        )
