"""The declarations of all procedures of a node, which the engine sends with each compilation."""

from collections.abc import Iterable
from functools import lru_cache

import msgspec

from samyama._cypher.procedures.signature import Procedure

__all__ = ["Registry", "decode"]


class Registry:
    """Procedures by name. Names are not case-sensitive."""

    def __init__(self, procedures: Iterable[Procedure] = ()) -> None:
        known = list(procedures)
        public = [proc for proc in known if not proc.is_internal]
        self._by_name = {proc.name.lower(): proc for proc in public if not proc.is_function}
        #: User-defined functions, by lower-case name.
        self.functions = {proc.name.lower(): proc for proc in public if proc.is_function}
        #: Internal procedures that implement commands. CALL cannot invoke them.
        self.internal = {proc.name: proc for proc in known if proc.is_internal}

    def find(self, name: str) -> Procedure | None:
        return self._by_name.get(name.lower())

    def all(self) -> list[Procedure]:
        """Returns all procedures, sorted by name."""
        return [self._by_name[name] for name in sorted(self._by_name)]

    def names(self) -> list[str]:
        return [procedure.name for procedure in self.all()]


@lru_cache(maxsize=4)
def decode(document: bytes) -> Registry:
    """Decodes the engine's MessagePack. Empty input means no procedures."""
    return Registry(msgspec.msgpack.decode(document, type=list[Procedure]) if document else ())
