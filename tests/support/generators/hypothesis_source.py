"""Drives a generator from Hypothesis, which explores, saves and shrinks failing cases."""

from hypothesis import strategies as st

__all__ = ["HypothesisSource"]


class HypothesisSource:
    """Draws each choice from Hypothesis, which shrinks toward 0."""

    def __init__(self, data: st.DataObject) -> None:
        self._data = data

    def below(self, bound: int) -> int:
        return self._data.draw(st.integers(0, bound - 1))
