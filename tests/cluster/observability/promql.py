"""Evaluates the part of PromQL that the alerts and the dashboard use, on sample series.

Instant vectors with ``=``, ``!=``, ``=~`` matchers; ``increase``, ``rate``, ``changes`` and ``predict_linear`` over
a range; ``sum``, ``max``, ``min``, ``avg``, ``count`` with ``by``; ``histogram_quantile``; ``absent``; ``+ - * /``,
comparisons and ``and`` between vectors with the same labels, or with a number. Differences from Prometheus: a range
holds the samples from its first to its last timestamp and is not extrapolated to its ends; there is no staleness but
the look-back of five minutes; ``absent`` gives no labels.
"""

import math
import operator
import re
import statistics
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

__all__ = ["Series", "evaluate", "metric_names"]

LOOKBACK_S = 300.0
Labels = frozenset[tuple[str, str]]
Vector = dict[Labels, float]

_TOKEN = re.compile(
    r"""\s*(?:
      (?P<number>\d+(?:\.\d+)?(?:e[+-]?\d+)?)(?![\w])
    | (?P<name>[A-Za-z_:][\w:]*)
    | (?P<string>"(?:[^"\\]|\\.)*")
    | (?P<duration>\[[^\]]+\])
    | (?P<symbol>=~|!~|!=|==|<=|>=|[-+*/(){},=<>])
    )""",
    re.VERBOSE,
)
_SECONDS = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}
_AGGREGATES: dict[str, Callable[[list[float]], float]] = {
    "sum": sum,
    "max": max,
    "min": min,
    "avg": lambda values: sum(values) / len(values),
    "count": lambda values: float(len(values)),
}
_RANGE_FUNCTIONS = ("increase", "rate", "changes", "max_over_time", "predict_linear")
_COMPARE = {
    "==": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    ">": operator.gt,
    "<=": operator.le,
    ">=": operator.ge,
}


def _divide(a: float, b: float) -> float:
    return a / b if b else (math.nan if a == 0 or math.isnan(a) else math.copysign(math.inf, a))


_ARITHMETIC = {"+": operator.add, "-": operator.sub, "*": operator.mul, "/": _divide}


@dataclass(frozen=True)
class Series:
    """``name{labels}`` with samples ``(timestamp in seconds, value)``, oldest first."""

    name: str
    labels: Mapping[str, str]
    samples: Sequence[tuple[float, float]]


def evaluate(
    expression: str, series: Sequence[Series], timestamp: float
) -> dict[str, Any] | float | Vector:
    """Evaluate at a timestamp. Return a scalar, or values by label set."""
    parser = _Parser(expression)
    tree = parser.disjunction()
    assert parser.peek() is None, f"{expression}: `{parser.peek()}` is left over"
    return tree(series, timestamp)


def metric_names(expression: str) -> set[str]:
    """Return the metrics that a valid expression references."""
    parser = _Parser(expression)
    parser.disjunction()
    assert parser.peek() is None, f"{expression}: `{parser.peek()}` is left over"
    return parser.names


Node = Callable[[Sequence[Series], float], Any]


class _Parser:
    def __init__(self, text: str) -> None:
        self.names: set[str] = set()
        self._tokens: list[tuple[str, str]] = []
        offset = 0
        while text[offset:].strip():
            match = _TOKEN.match(text, offset)
            assert match is not None, f"{text}: cannot read from `{text[offset:]}`"
            assert match.lastgroup is not None
            self._tokens.append((match.lastgroup, match[match.lastgroup]))
            offset = match.end()
        self._position = 0

    def peek(self) -> str | None:
        return self._tokens[self._position][1] if self._position < len(self._tokens) else None

    def _kind(self) -> str | None:
        return self._tokens[self._position][0] if self._position < len(self._tokens) else None

    def _take(self, expected: str | None = None) -> str:
        token = self.peek()
        assert token is not None, f"`{expected or 'something'}` was expected at the end"
        assert expected in (None, token), f"`{expected}` was expected, not `{token}`"
        self._position += 1
        return token

    def disjunction(self) -> Node:
        left = self.conjunction()
        if self.peek() != "or":
            return left
        self._take()
        right = self.disjunction()
        return lambda series, timestamp: right(series, timestamp) | left(series, timestamp)

    def conjunction(self) -> Node:
        left = self.comparison()
        while self.peek() in ("and", "unless"):
            combine = _intersect if self._take() == "and" else _unless
            left = combine(left, self.comparison())
        return left

    def comparison(self) -> Node:
        left = self._sum()
        while self.peek() in _COMPARE:
            sign, right = self._take(), self._sum()
            left = _binary(left, right, _COMPARE[sign], keeps_left=True)
        return left

    def _sum(self) -> Node:
        left = self._product()
        while self.peek() in ("+", "-"):
            sign, right = self._take(), self._product()
            left = _binary(left, right, _ARITHMETIC[sign], keeps_left=False)
        return left

    def _product(self) -> Node:
        left = self._atom()
        while self.peek() in ("*", "/"):
            sign, right = self._take(), self._atom()
            left = _binary(left, right, _ARITHMETIC[sign], keeps_left=False)
        return left

    def _atom(self) -> Node:
        if self._kind() == "number":
            number = float(self._take())
            return lambda *_: number
        if self.peek() == "(":
            self._take("(")
            inner = self.disjunction()
            self._take(")")
            return inner
        name = self._take()
        if name in _AGGREGATES:
            return self._aggregate(_AGGREGATES[name])
        if self.peek() == "(":
            return self._call(name)
        return self._selector(name)

    def _aggregate(self, combine: Callable[[list[float]], float]) -> Node:
        by: list[str] = []
        if self.peek() == "by":
            self._take("by")
            self._take("(")
            while self.peek() != ")":
                by.append(self._take())
                if self.peek() == ",":
                    self._take(",")
            self._take(")")
        self._take("(")
        inner = self.disjunction()
        self._take(")")

        def run(series: Sequence[Series], timestamp: float) -> Vector:
            groups: defaultdict[Labels, list[float]] = defaultdict(list)
            for labels, value in inner(series, timestamp).items():
                groups[frozenset(pair for pair in labels if pair[0] in by)].append(value)
            return {labels: combine(values) for labels, values in groups.items()}

        return run

    def _call(self, name: str) -> Node:
        self._take("(")
        if name == "histogram_quantile":
            quantile = float(self._take())
            self._take(",")
            inner = self.comparison()
            self._take(")")
            return lambda series, timestamp: _histogram_quantile(quantile, inner(series, timestamp))
        if name == "absent":
            inner = self.comparison()
            self._take(")")
            return lambda series, timestamp: {} if inner(series, timestamp) else {frozenset(): 1.0}
        assert name in _RANGE_FUNCTIONS, f"{name} is not used by our expressions"
        metric = self._take()
        matchers = self._matchers()
        window_s = _seconds(self._take()[1:-1])
        horizon_s = 0.0
        if name == "predict_linear":
            self._take(",")
            horizon_s = float(self._take())
        self._take(")")
        self.names.add(metric)

        def run(series: Sequence[Series], timestamp: float) -> Vector:
            result: Vector = {}
            for candidate in _select_series(series, metric, matchers):
                samples = [
                    sample
                    for sample in candidate.samples
                    if timestamp - window_s <= sample[0] <= timestamp
                ]
                if len(samples) >= 2 and name == "predict_linear":
                    result[_labels(candidate)] = _predict(samples, timestamp + horizon_s)
                elif len(samples) >= 2:
                    result[_labels(candidate)] = _range_function(
                        name, [value for _, value in samples], window_s
                    )
            return result

        return run

    def _selector(self, metric: str) -> Node:
        matchers = self._matchers()
        self.names.add(metric)

        def run(series: Sequence[Series], timestamp: float) -> Vector:
            result: Vector = {}
            for candidate in _select_series(series, metric, matchers):
                recent = [
                    v
                    for sample_time, v in candidate.samples
                    if timestamp - LOOKBACK_S <= sample_time <= timestamp
                ]
                if recent:
                    result[_labels(candidate)] = recent[-1]
            return result

        return run

    def _matchers(self) -> list[tuple[str, str, str]]:
        result: list[tuple[str, str, str]] = []
        if self.peek() != "{":
            return result
        self._take("{")
        while self.peek() != "}":
            label, sign, value = self._take(), self._take(), self._take()
            result.append((label, sign, value[1:-1]))
            if self.peek() == ",":
                self._take(",")
        self._take("}")
        return result


def _seconds(text: str) -> float:
    if text.startswith("$"):
        return 60.0  # Grafana substitutes an interval that suits the panel.
    match = re.fullmatch(r"(\d+)(ms|s|m|h)", text)
    assert match is not None, f"`{text}` is not a duration"
    return int(match[1]) * _SECONDS[match[2]]


def _labels(series: Series) -> Labels:
    return frozenset(series.labels.items())


def _select_series(
    series: Sequence[Series], metric: str, matchers: Sequence[tuple[str, str, str]]
) -> list[Series]:
    tests: dict[str, Callable[[str, str], bool]] = {
        "=": operator.eq,
        "!=": operator.ne,
        "=~": lambda value, pattern: re.fullmatch(pattern, value) is not None,
        "!~": lambda value, pattern: re.fullmatch(pattern, value) is None,
    }
    return [
        candidate
        for candidate in series
        if candidate.name == metric
        and all(
            tests[sign](candidate.labels.get(label, ""), value) for label, sign, value in matchers
        )
    ]


def _range_function(function: str, values: Sequence[float], window_s: float) -> float:
    if function == "max_over_time":
        return max(values)
    pairs = list(pairwise(values))
    if function == "changes":
        return float(sum(a != b for a, b in pairs))
    # A decrease means that the counter was reset to 0.
    increase = sum(b - a if b >= a else b for a, b in pairs)
    return increase if function == "increase" else increase / window_s


def _predict(samples: Sequence[tuple[float, float]], timestamp: float) -> float:
    """Evaluate the least-squares line through the samples at a timestamp."""
    line = statistics.linear_regression(*zip(*samples, strict=True))
    return line.slope * timestamp + line.intercept


def _unless(left: Node, right: Node) -> Node:
    def run(series: Sequence[Series], timestamp: float) -> Vector:
        excluded = right(series, timestamp)
        return {
            labels: value
            for labels, value in left(series, timestamp).items()
            if labels not in excluded
        }

    return run


def _intersect(left: Node, right: Node) -> Node:
    def run(series: Sequence[Series], timestamp: float) -> Vector:
        others = right(series, timestamp)
        return {
            labels: value for labels, value in left(series, timestamp).items() if labels in others
        }

    return run


def _binary(
    left: Node, right: Node, combine: Callable[[float, float], Any], *, keeps_left: bool
) -> Node:
    def run(series: Sequence[Series], timestamp: float) -> Any:
        a, b = left(series, timestamp), right(series, timestamp)
        if isinstance(a, float) and isinstance(b, float):
            return float(combine(a, b))
        if isinstance(a, float):
            pairs = {labels: (a, value) for labels, value in b.items()}
        elif isinstance(b, float):
            pairs = {labels: (value, b) for labels, value in a.items()}
        else:
            pairs = {labels: (value, b[labels]) for labels, value in a.items() if labels in b}
        if keeps_left:
            return {labels: x for labels, (x, y) in pairs.items() if combine(x, y)}
        return {labels: float(combine(x, y)) for labels, (x, y) in pairs.items()}

    return run


def _histogram_quantile(quantile: float, buckets: Vector) -> Vector:
    groups: defaultdict[Labels, list[tuple[float, float]]] = defaultdict(list)
    for labels, count in buckets.items():
        bound = float(dict(labels)["le"])
        groups[frozenset(pair for pair in labels if pair[0] != "le")].append((bound, count))
    return {labels: _quantile(quantile, sorted(group)) for labels, group in groups.items()}


def _quantile(quantile: float, buckets: Sequence[tuple[float, float]]) -> float:
    total = buckets[-1][1]
    if not total:
        return math.nan
    rank, below, lower = quantile * total, 0.0, 0.0
    for bound, count in buckets:
        if count >= rank:
            if math.isinf(bound):
                return lower
            return lower + (bound - lower) * _divide(rank - below, count - below)
        below, lower = count, bound
    return lower
