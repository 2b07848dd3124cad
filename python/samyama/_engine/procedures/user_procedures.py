"""A node's user-defined procedures."""

import hashlib
import threading
from collections.abc import Callable
from pathlib import Path

from samyama._engine.config.schema import Settings
from samyama._engine.procedures import defined
from samyama._engine.procedures.defined import Definition, Definitions
from samyama._engine.procedures.host import Hosted, entry_of

__all__ = ["UserProcedures"]


class UserProcedures:
    """Reads ``procedures.file``, and starts a worker for ``procedures.modules``.

    Raises: ValueError: the file or a module is invalid; the message names the setting.
    """

    def __init__(self, settings: Settings) -> None:
        section = settings.procedures
        self._lock = threading.Lock()
        self._code_hash = ""
        self.close: Callable[[], None] = lambda: None
        self.definitions = Definitions()
        procedures: list[Definition | Hosted] = []
        source = "procedures.modules"
        try:
            if section.modules:
                from samyama._engine.procedures.workers.pool import WorkerPool

                pool = WorkerPool(section)
                self._code_hash, self.close = pool.code_hash, pool.close
                procedures += pool.procedures
                self.definitions = self._encode(procedures)
            if section.file:
                source = f"procedures.file: {section.file}"
                procedures += defined.read_file(Path(section.file))
                self.definitions = self._encode(procedures)
        except ValueError as error:
            self.close()
            raise ValueError(f"{source}: {error}") from None
        self._by_name = {_name_of(procedure): procedure for procedure in procedures}

    def replace(self, procedure: Definition | Hosted, apply: Callable[[Definitions], None]) -> None:
        """Adds or replaces a procedure. Nothing changes if it is invalid, or if ``apply`` raises."""
        with self._lock:
            by_name = self._by_name | {_name_of(procedure): procedure}
            apply(self._encode(list(by_name.values())))
            self._by_name = by_name

    def _encode(self, procedures: list[Definition | Hosted]) -> Definitions:
        hosted = [procedure for procedure in procedures if not isinstance(procedure, Definition)]
        queries = defined.encode(
            [procedure for procedure in procedures if isinstance(procedure, Definition)],
            [procedure.declaration for procedure in hosted],
        )
        digest = hashlib.sha256(queries + self._code_hash.encode()).hexdigest()[:16]
        return Definitions(queries, list(map(entry_of, hosted)), digest if procedures else "")


def _name_of(procedure: Definition | Hosted) -> str:
    if isinstance(procedure, Definition):
        return defined.parse_signature(procedure.signature)[0].lower()
    return procedure.declaration.name.lower()
