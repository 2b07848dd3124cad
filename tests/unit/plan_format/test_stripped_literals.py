"""The plan cache must strip exactly the parser's literals, or a query could get another query's plan."""

import pytest

from samyama._cypher.compile import compile_plan


def test_a_span_that_is_not_a_token_is_detected() -> None:
    text = "RETURN 1_0.25"
    compile_plan(text, [(7, 13)])
    for span in [(7, 8), (10, 13), (0, 13)]:
        with pytest.raises(AssertionError, match="only tokens are stripped"):
            compile_plan(text, [span])
