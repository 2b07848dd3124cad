"""Errors contain the codes and phrases that libraries match on, as listed in ``words.toml``."""

from __future__ import annotations

import tomllib
from pathlib import Path

import samyama
from samyama.errors import SamyamaError


def test_errors_have_the_words_that_libraries_look_for() -> None:
    words = tomllib.loads(Path(__file__).with_name("words.toml").read_text("utf-8"))["word"]
    problems = []
    with samyama.open() as db:
        for word in words:
            code, message = "", ""
            try:
                db.execute(word["statement"]).consume()
            except SamyamaError as error:
                code, message = error.code, error.message
            if code != word.get("code", "") or word.get("message", "") not in message:
                problems.append(f"{word['statement']}\n  {code}\n  {message}")
    assert not problems, "\n".join(problems)
