"""The error code table matches the source code."""

import re
from pathlib import Path

import pytest
from tests.support.paths import ROOT
from tools.reference.error_codes import ERROR_CODES

import samyama
from samyama._base import codes
from samyama.errors import SamyamaError

#: Only tests follow this marker. A single test-only item does not match it.
_TESTS = re.compile(r"#\[cfg\(test\)\]\n(?:#\[.*\n)*mod \w+ \{")
_CODE = re.compile(r'"(Neo\.(?:ClientError|TransientError|DatabaseError)\.\w+\.\w+)"')


def source_files() -> list[Path]:
    files = [
        *(ROOT / "crates").glob("*/src/**/*.rs"),
        Path(codes.__file__),
    ]
    return [
        file
        for file in files
        if not file.name.endswith("tests.rs")
        and not {"tests", "sim"} & set(file.relative_to(ROOT).parts)
    ]


def codes_in(file: Path) -> list[str]:
    return _CODE.findall(_TESTS.split(file.read_text("utf-8"))[0])


def test_every_code_has_its_row() -> None:
    table = {entry.full for entry in ERROR_CODES}
    # Only the client raises the first, and only Neo4j sends the second.
    assert {code for file in source_files() for code in codes_in(file)} == table | {
        codes.COMMUNICATION_ERROR,
        codes.UNSUPPORTED_ADMINISTRATION_COMMAND,
    }


def test_python_code_uses_named_status_codes() -> None:
    literal = re.compile(r'^(?!\s*>>>).*("Neo\.\w|\.code\.endswith)', re.MULTILINE)
    files = (ROOT / "python/samyama").rglob("*.py")
    assert [file.name for file in files if literal.search(file.read_text("utf-8"))] == ["codes.py"]


def test_rows_are_unique_and_described() -> None:
    names = [entry.code for entry in ERROR_CODES]
    assert len(names) == len(set(names))
    for entry in ERROR_CODES:
        assert entry.meaning.endswith("."), entry.code
        assert entry.advice.endswith("."), entry.code
        assert all(re.fullmatch(r"[0-9A-Z]{5}", status) for status in entry.gql.split()), entry.code
        assert entry.is_retried == (entry.raised_as in ("TransientError", "Unavailable"))


@pytest.mark.parametrize(
    ("query", "code"),
    [
        ("RETURN", "ClientError.Statement.SyntaxError"),
        ("RETURN 1 / 0", "ClientError.Statement.ArithmeticError"),
        ("RETURN $missing", "ClientError.Statement.ParameterMissing"),
        ("CALL no.such()", "ClientError.Procedure.ProcedureNotFound"),
        ("CREATE (a)-[:R]->(a) WITH a DELETE a", "ClientError.Schema.ConstraintValidationFailed"),
        ("MERGE (n {x: null})", "ClientError.Statement.SemanticError"),
        ("DROP INDEX none", "DatabaseError.Schema.IndexDropFailed"),
        ("DROP CONSTRAINT none", "DatabaseError.Schema.ConstraintDropFailed"),
        (
            "LOAD CSV FROM 'file:///x' AS row RETURN row",
            "ClientError.Statement.ExternalResourceFailed",
        ),
        ("RETURN range(1, 1000000000)", "ClientError.General.TransactionOutOfMemoryError"),
        ("RETURN range(1, 2, 0)", "ClientError.Statement.ArgumentError"),
        ("CREATE (n) DELETE n RETURN n.x", "ClientError.Statement.EntityNotFound"),
    ],
)
def test_codes_and_their_statuses_are_as_listed(query: str, code: str) -> None:
    row = next(entry for entry in ERROR_CODES if entry.code == code)
    with samyama.open() as db, pytest.raises(SamyamaError) as caught:
        db.execute(query)
    assert caught.value.code == row.full
    assert caught.value.gql_status in row.gql.split()
    assert type(caught.value).__name__ == row.raised_as


def test_rust_spells_out_each_code_only_once() -> None:
    assert [file.name for file in source_files() if file.suffix == ".rs" and codes_in(file)] == [
        "codes.rs"
    ]
