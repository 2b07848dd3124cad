"""Procedure declarations as the compiler sees them, and the SHOW commands.

The compiler has no list of procedures. It gets their declarations from the registry of the engine.
"""

from samyama._cypher.procedures.registry import Registry
from samyama._cypher.procedures.show import SHOW_COMMANDS, ShowCommand
from samyama._cypher.procedures.signature import Field, Mode, Procedure

__all__ = ["SHOW_COMMANDS", "Field", "Mode", "Procedure", "Registry", "ShowCommand"]
