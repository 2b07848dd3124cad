"""Python and Rust agree on the plan format.

``crates/exec/tests/fixtures/every_kind.plan.hex`` is what msgspec writes for a plan with everything in it; the test
``crates/exec/tests/plan_document.rs`` reads the same file. ``--update`` regenerates it.
"""

import msgspec
import pytest
from tests.support.paths import ROOT
from tests.unit.plan_format import every_kind

from samyama._cypher import plan as p

FIXTURE = ROOT / "crates/exec/tests/fixtures/every_kind.plan.hex"


def test_the_sample_covers_every_kind() -> None:
    """A kind added to the module must be added to the sample, or Rust would never be tested on it."""
    actual = every_kind.kinds(msgspec.msgpack.decode(p.encode(every_kind.plan())), set())
    abstract = {"Node_", "Operator_", "LabelExpression"}
    assert actual == every_kind.tags() - abstract


def test_the_committed_bytes_are_up_to_date(update: bool) -> None:
    """The Rust side is tested on these bytes, so they must be current."""
    data = p.encode(every_kind.plan())
    if update:
        text = data.hex()
        FIXTURE.write_text("\n".join(text[i : i + 110] for i in range(0, len(text), 110)) + "\n")
    assert bytes.fromhex(FIXTURE.read_text()) == data, "run this test with --update"


def test_the_bytes_round_trip() -> None:
    """Encode and decode are inverse (compared as bytes: the sample holds NaN)."""
    data = p.encode(every_kind.plan())
    assert p.encode(p.decode(data)) == data


def test_an_unknown_field_is_named() -> None:
    """Python rejects it as Rust does."""
    document = msgspec.msgpack.decode(p.encode(every_kind.plan()))
    document["root"]["surprise"] = 1
    with pytest.raises(msgspec.ValidationError, match="surprise"):
        p.decode(msgspec.msgpack.encode(document))
