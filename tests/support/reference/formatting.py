"""String conversion for toString() and concatenation (openCypher 9, "toString"; TCK TypeConversion4)."""

import math
from decimal import Decimal

__all__ = ["format_float"]


def format_float(number: float) -> str:
    """Use the shortest round-trip digits, with an exponent from 10^7 and below 10^-3, as Java does."""
    if math.isnan(number):
        return "NaN"
    if math.isinf(number):
        return "Infinity" if number > 0 else "-Infinity"
    if number == 0:
        return "-0.0" if math.copysign(1, number) < 0 else "0.0"
    if 1e-3 <= abs(number) < 1e7:
        return repr(number)
    # repr gives the shortest digits in either notation.
    sign, digits, exponent = Decimal(repr(number)).as_tuple()
    text = "".join(map(str, digits)).rstrip("0")
    exponent = len(digits) + int(exponent) - 1
    return f"{'-' if sign else ''}{text[0]}.{text[1:] or '0'}E{exponent}"
