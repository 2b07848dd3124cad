"""Rewrite a single-relationship quantified path pattern as a variable-length path.

``(a) (()-[r:R]->() WHERE r.x > 0){1,3} (b)`` means the same as ``(a)-[r:R WHERE r.x > 0]->{1,3}(b)``.
The search for the second form keeps no lists for unfinished paths, and ``pruned_search`` applies to it.

The rule does not apply if the pattern has more than one relationship, or if one of its nodes has a name or a condition,
or to paths other than trails.
"""

from collections.abc import Sequence, Set
from dataclasses import replace

from samyama._cypher import ast
from samyama._cypher.semantic.scope import SINGLETON_SUFFIX

__all__ = ["apply"]


def apply(
    paths: Sequence[ast.PathPattern], disabled: Set[str]
) -> tuple[list[ast.PathPattern], dict[str, str]]:
    """Returns the paths with all such patterns replaced.

    The variable of a relationship has one name inside its pattern and another one outside. The
    second result maps the first name to the second.
    """
    result, renamed = list(paths), {}
    for number, path in enumerate([] if "plain_repeat" in disabled else paths):
        parts = [_plain(part) if path.mode == "trail" else part for part in path.relationships]
        for old, new in zip(path.relationships, parts, strict=True):
            if new is not old:
                result[number] = replace(path, relationships=parts)
                if new.variable:
                    renamed[new.variable] = new.variable.removesuffix(SINGLETON_SUFFIX)
    return result, renamed


def _plain(
    part: ast.RelationshipPattern | ast.Quantified,
) -> ast.RelationshipPattern | ast.Quantified:
    if not isinstance(part, ast.Quantified) or part.path.where:
        return part
    step, *others = part.path.relationships
    if others or not isinstance(step, ast.RelationshipPattern) or step.length:
        return part
    if any(
        node.variable or node.labels or node.properties or node.where for node in part.path.nodes
    ):
        return part
    # A property map could refer to the relationship, which only WHERE can do after the rewrite.
    if (step.where and part.where) or (step.variable and step.properties):
        return part
    return replace(step, length=(part.low, part.high), where=step.where or part.where)
