"""The rows of SHOW FUNCTIONS and SHOW PROCEDURES, which are known before the statement runs."""

from typing import Any

from samyama._cypher.privileges import EXTENSION_PREFIXES
from samyama._cypher.procedures.registry import Registry
from samyama._cypher.procedures.show import ShowCommand
from samyama._cypher.procedures.signature import Procedure
from samyama._cypher.semantic.signatures import FUNCTIONS, Function, function_of

__all__ = ["columns", "rows"]

Row = dict[str, Any]


def _function(function: Function) -> Row:
    return {
        "name": function.name,
        "category": function.category,
        "description": function.description,
        "signature": function.signature,
        "isBuiltIn": not function.name.startswith(EXTENSION_PREFIXES),
        "argumentDescription": [
            {"name": a.name, "type": a.type, "description": "", "default": a.default}
            for a in function.arguments
        ],
        "returnDescription": function.result_text,
        "aggregating": function.is_aggregating,
        "rolesExecution": None,
        "rolesBoostedExecution": None,
        "isDeprecated": False,
        "deprecatedBy": None,
    }


def _procedure(procedure: Procedure) -> Row:
    return {
        "name": procedure.name,
        "description": procedure.description,
        "mode": procedure.mode,
        "worksOnSystem": procedure.mode == "DBMS",
        "signature": procedure.signature,
        "argumentDescription": [
            {
                "name": a.name,
                "type": a.type,
                "description": "",
                "isDeprecated": False,
                "default": a.default,
            }
            for a in procedure.arguments
        ],
        "returnDescription": [
            {"name": c.name, "type": c.type, "description": "", "isDeprecated": False}
            for c in procedure.columns
        ],
        "admin": False,
        "rolesExecution": None,
        "rolesBoostedExecution": None,
        "isDeprecated": False,
        "deprecatedBy": None,
        "option": {"deprecated": False},
    }


def columns(command: ShowCommand, registry: Registry) -> list[str]:
    """Returns all columns of a SHOW command."""
    if command.source == "functions":
        return list(_function(FUNCTIONS[0]))
    if command.source == "procedures":
        return list(_procedure(next(iter(registry.all()))))
    declared = registry.internal[f"show.{command.source}"].column_names
    return [column for column in declared if column not in command.without]


def rows(source: str, registry: Registry) -> list[Row]:
    """Returns the rows of the table ``functions`` or ``procedures``."""
    if source == "functions":
        user_defined = [
            _function(function_of(declared)) | {"isBuiltIn": False}
            for declared in registry.functions.values()
        ]
        return sorted(
            [*map(_function, FUNCTIONS), *user_defined], key=lambda row: row["name"].lower()
        )
    return [_procedure(declared) for declared in registry.all()]
