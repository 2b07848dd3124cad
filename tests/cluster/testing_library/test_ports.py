"""A block of ports stays reserved while nothing listens on it."""

import tempfile
from contextlib import closing
from pathlib import Path

import pytest

from samyama.testing import ports


def test_a_reservation_does_not_depend_on_the_users_files(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    with closing(ports.PortBlock(1)) as block:
        start = block.ports[0] - (block.ports[0] - ports.FIRST) % ports.SIZE
        # Leave only the reserved block to choose from.
        monkeypatch.setattr(ports, "FIRST", start)
        monkeypatch.setattr(ports, "_ephemeral_start", lambda: start + ports.SIZE + 1)
        monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
        with pytest.raises(OSError, match="no block"):
            ports.PortBlock(1)
