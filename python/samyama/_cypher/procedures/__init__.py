"""What the compiler knows about procedures, and those behind the SHOW commands.

The compiler has no list of procedures. It gets their declarations from the registry of the engine.
"""

from samyama._cypher.procedures.registry import Registry
from samyama._cypher.procedures.shown import SHOWN, Shown
from samyama._cypher.procedures.signature import Field, Mode, Procedure

__all__ = ["SHOWN", "Field", "Mode", "Procedure", "Registry", "Shown"]
