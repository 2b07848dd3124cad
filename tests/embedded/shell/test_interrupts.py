"""Ctrl-C can arrive at any time, even while the shell is printing."""

import io
import itertools
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

import samyama
from samyama._cli.shell import Shell


def is_interrupted(work: Callable[[], None], at_call: int) -> bool:
    """Run ``work``, with a Ctrl-C when it makes that call into the console. Return False if it made fewer calls."""
    calls = itertools.count()

    def trace(frame: FrameType, _event: str, _argument: Any) -> None:
        if frame.f_globals["__name__"] == "rich.console" and next(calls) == at_call:
            raise KeyboardInterrupt

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        work()
    except KeyboardInterrupt:
        return True
    finally:
        sys.settrace(before)
    return False


def test_the_shell_prints_again_after_ctrl_c_in_the_middle_of_a_message() -> None:
    out = io.StringIO()
    with samyama.open() as connection:
        shell = Shell(connection, out, out, format="table")
        call = 0
        while is_interrupted(lambda: shell.print_message("1 row"), call):
            shell.warn(f"cancelled at {call}")
            assert out.getvalue().endswith(f"cancelled at {call}\n")
            call += 1
    assert call > 10
