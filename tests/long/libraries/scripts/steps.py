"""Records the steps of a script in ``steps.jsonl``. The scripts run in the environments of their applications."""

import json
import traceback
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path


@contextmanager
def step(name: str) -> Iterator[Callable[[object], None]]:
    """Yield a function that records a result. An exception fails the step, and the script continues."""
    results: list[object] = []
    try:
        yield results.append
        line = json.dumps({"step": name, "result": results}, default=str)
    except Exception as error:
        traceback.print_exc()
        line = json.dumps({"step": name, "error": f"{type(error).__name__}: {error}"})
    with Path("steps.jsonl").open("a", encoding="utf-8") as file:
        print(line, file=file)


def unordered(value: object) -> object:
    """Sort all lists in a value, for results whose order is unspecified."""
    if isinstance(value, dict):
        return {key: unordered(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return sorted(
            map(unordered, value), key=lambda v: json.dumps(v, sort_keys=True, default=str)
        )
    return value


def embed(text: str, words: Iterable[str]) -> list[float]:
    """A fake embedding: it counts ``words``, each with a distinct weight, so that few scores are equal."""
    return [0.01 + (1 + i / 10) * text.lower().count(word) for i, word in enumerate(words)]
