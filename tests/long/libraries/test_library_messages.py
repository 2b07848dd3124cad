"""Errors contain the codes and phrases that libraries match on, as listed in ``messages.toml``."""

import tomllib
from pathlib import Path

import samyama
from samyama.errors import SamyamaError


def test_errors_have_the_messages_that_libraries_match() -> None:
    cases = tomllib.loads(Path(__file__).with_name("messages.toml").read_text("utf-8"))["case"]
    problems = []
    with samyama.open() as db:
        for case in cases:
            code, message = "", ""
            try:
                db.execute(case["statement"]).consume()
            except SamyamaError as error:
                code, message = error.code, error.message
            if code != case.get("code", "") or case.get("message", "") not in message:
                problems.append(f"{case['statement']}\n  {code}\n  {message}")
    assert not problems, "\n".join(problems)
