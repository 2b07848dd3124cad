"""Regressions that the reference interpreter cannot judge, because it has no plan cache, clock or APOC."""

import samyama


def test_a_carriage_return_ends_a_line_comment() -> None:
    with samyama.open() as database:
        assert database.execute("RETURN 1 //a\r+ 1\n AS x").value() == [2]
        assert database.execute("RETURN 1 //a\r- 1\n AS x").value() == [0]


def test_only_the_real_time_clock_advances_within_a_statement() -> None:
    query = """WITH datetime.realtime() AS before, datetime.statement() AS start
        CALL apoc.util.sleep(5)
        RETURN [datetime.realtime() >= before + duration('PT0.005S'), datetime.statement() = start]"""
    with samyama.open() as database:
        assert database.execute(query).value() == [[True, True]]


def test_any_property_is_null_for_a_value_without_properties() -> None:
    with samyama.open() as database:
        assert database.execute("RETURN apoc.any.property(date(), 'x')").value() == [None]
