//! Tests of temporal values: construction, text, truncation, arithmetic, differences, components and clocks.

use samyama_exec::plan::{BinaryOperator as B, Expression as E};

use crate::common::*;

fn parse(name: &str, text: &str) -> E {
    call(name, [literal(text)])
}

#[test]
fn parsing_and_formatting() {
    for (name, text, expected) in [
        ("date", "2015-07-21", "2015-07-21"),
        ("date", "2015-7-1", "2015-07-01"),
        ("date", "20150721", "2015-07-21"),
        ("date", "2015-W30-2", "2015-07-21"),
        ("date", "2015W302", "2015-07-21"),
        ("date", "2015-202", "2015-07-21"),
        ("date", "2015-Q3-21", "2015-07-21"),
        ("date", "2015", "2015-01-01"),
        ("date", "-999999999-01-01", "-999999999-01-01"),
        ("date", "+999999999-12-31", "+999999999-12-31"),
        ("localtime", "214032,142", "21:40:32.142"),
        ("localtime", "21", "21:00:00"),
        ("time", "21:40:32-0100", "21:40:32-01:00"),
        ("time", "2140Z", "21:40:00Z"),
        ("localdatetime", "2015-07-21T21:40:32.000001", "2015-07-21T21:40:32.000001"),
        (
            "datetime",
            "2015-07-21T21:40:32.142[Europe/London]",
            "2015-07-21T21:40:32.142+01:00[Europe/London]",
        ),
        (
            "datetime",
            "1818-07-21T21:40:32.142[Europe/Stockholm]",
            "1818-07-21T21:40:32.142+00:53:28[Europe/Stockholm]",
        ),
        ("datetime", "2017-03-26T02:30[Europe/Stockholm]", "2017-03-26T03:30:00+02:00[Europe/Stockholm]"),
        ("datetime", "2017-10-29T02:30[Europe/Stockholm]", "2017-10-29T02:30:00+02:00[Europe/Stockholm]"),
        (
            "datetime",
            "2017-10-29T02:30+01:00[Europe/Stockholm]",
            "2017-10-29T02:30:00+01:00[Europe/Stockholm]",
        ),
        ("localdatetime", "2015-07-21T21:40:32.500", "2015-07-21T21:40:32.5"),
        ("duration", "P0.75M", "P22DT19H51M49.5S"),
        ("duration", "P20120202T143721.5", "P2012Y2M2DT14H37M21.5S"),
        ("duration", "p1dt1h", "P1DT1H"),
        ("duration", "P2.5W", "P17DT12H"),
        ("duration", "-P1DT0.5S", "P-1DT-0.5S"),
        ("duration", "P2012-02-02T14:37:21.545", "P2012Y2M2DT14H37M21.545S"),
        ("duration", "PT0S", "PT0S"),
    ] {
        assert_eq!(text_of(&parse(name, text)), expected, "{name}('{text}')");
    }
}

fn text_of(expression: &E) -> String {
    text(&call("tostring", [expression.clone()])).trim_matches('\'').to_owned()
}

#[test]
fn invalid_values_are_rejected() {
    const PARSE_ERROR: &str = "SyntaxError: InvalidArgumentValue";
    const OUT_OF_RANGE: &str = "ArgumentError: InvalidArgumentValue";
    for (name, bad, error) in [
        ("date", "2015-02-29", PARSE_ERROR),
        ("date", "2015-13-01", PARSE_ERROR),
        ("date", "2015-W54", PARSE_ERROR),
        ("date", "2015-366", PARSE_ERROR),
        ("date", "+1000000000-01-01", PARSE_ERROR),
        ("date", "", PARSE_ERROR),
        ("date", "é015-01-01", PARSE_ERROR),
        ("localtime", "24:00", PARSE_ERROR),
        ("localtime", "12:60", PARSE_ERROR),
        ("localtime", "1é2", PARSE_ERROR),
        ("localtime", "12:00Z", PARSE_ERROR),
        ("time", "12:00+19:00", OUT_OF_RANGE),
        ("time", "12:00[Europe/London]", OUT_OF_RANGE),
        ("datetime", "2015-07-21T21:40[Nowhere/Land]", OUT_OF_RANGE),
        ("datetime", "2015-07-21T21:40+05:00[Europe/London]", OUT_OF_RANGE),
        ("duration", "P", PARSE_ERROR),
        ("duration", "1Y", PARSE_ERROR),
        ("duration", "P1D1Y", PARSE_ERROR),
        ("duration", "P1.5M2D", PARSE_ERROR),
        ("duration", "P1.12345678901234567éD", PARSE_ERROR),
        ("duration", "P2012-13-02T14:37:21", OUT_OF_RANGE),
    ] {
        assert_eq!(text(&parse(name, bad)), error, "{name}('{bad}')");
    }
    golden([
        (
            call("date", [map([("year", literal(2015)), ("day", literal(3))])]),
            "ArgumentError: InvalidArgumentValue",
        ),
        (call("date", [map([("hour", literal(1))])]), "ArgumentError: InvalidArgumentValue"),
        (call("date", [literal(1)]), "TypeError: InvalidArgumentValue"),
        (call("duration", [map([("years", literal(i64::MAX))])]), "ArgumentError: NumberOutOfRange"),
        (call("date", [null()]), "null"),
        (call("date", [map([("year", null())])]), "null"),
    ]);
}

#[test]
fn map_components_override_a_base_value() {
    let base = |text: &str| call("date", [literal(text)]);
    let zoned = || parse("time", "12:31:14+01:00");
    for (expression, expected) in [
        (call("date", [map([("date", base("1984-11-11")), ("week", literal(1))])]), "1984-01-08"),
        (
            call(
                "date",
                [map([("date", base("1816-12-30")), ("week", literal(2)), ("dayOfWeek", literal(3))])],
            ),
            "1817-01-08",
        ),
        (call("date", [map([("date", base("2024-01-31")), ("quarter", literal(2))])]), "2024-04-30"),
        (call("date", [map([("date", base("2024-03-31")), ("month", literal(2))])]), "2024-02-29"),
        (
            call(
                "date",
                [map([("date", base("2024-02-29")), ("year", literal(2023)), ("month", literal(3))])],
            ),
            "2023-03-28",
        ),
        (call("date", [map([("year", literal(2021)), ("week", literal(53))])]), "2022-01-03"),
        (call("date", [map([("year", literal(2023)), ("month", null())])]), "2023-01-01"),
        (
            call("datetime", [map([("epochSeconds", literal(5)), ("hour", literal(3))])]),
            "1970-01-01T03:00:05Z",
        ),
        (call("time", [map([("time", zoned()), ("timezone", literal("+05:00"))])]), "16:31:14+05:00"),
        (call("time", [map([("time", zoned()), ("second", literal(42))])]), "12:31:42+01:00"),
        (call("localtime", [map([("hour", literal(1)), ("minute", literal(2))])]), "01:02:00"),
    ] {
        assert_eq!(text_of(&expression), expected, "of {expression:?}");
    }
}

#[test]
fn truncation_keeps_the_fields_of_the_unit() {
    let truncate =
        |unit: &str, value: E, parts: E| call("localdatetime.truncate", [literal(unit), value, parts]);
    let value = || parse("localdatetime", "1984-01-01T12:31:14.645876123");
    for (expression, expected) in [
        (truncate("weekYear", value(), map([])), "1983-01-03T00:00:00"),
        (truncate("weekYear", value(), map([("day", literal(5))])), "1983-01-05T00:00:00"),
        (truncate("millennium", value(), map([])), "1000-01-01T00:00:00"),
        (
            truncate("millisecond", value(), map([("nanosecond", literal(2))])),
            "1984-01-01T12:31:14.645000002",
        ),
        (truncate("millisecond", value(), map([("millisecond", literal(2))])), "1984-01-01T12:31:14.002"),
        (truncate("day", value(), map([("hour", literal(3))])), "1984-01-01T03:00:00"),
    ] {
        assert_eq!(text_of(&expression), expected, "of {expression:?}");
    }
}

#[test]
fn durations_add_to_dates_and_times() {
    let stockholm = |text: &str| parse("datetime", &format!("{text}[Europe/Stockholm]"));
    let plus = |value: E, duration: &str| binary(value, B::Add, parse("duration", duration));
    for (expression, expected) in [
        (plus(parse("date", "2011-01-31"), "P1M"), "2011-02-28"),
        (plus(parse("date", "2011-01-31"), "PT47H"), "2011-02-01"),
        (plus(parse("localtime", "23:00"), "P1DT2H"), "01:00:00"),
        (plus(stockholm("2017-10-28T12:00"), "P1D"), "2017-10-29T12:00:00+01:00[Europe/Stockholm]"),
        (plus(stockholm("2017-10-28T12:00"), "PT24H"), "2017-10-29T11:00:00+01:00[Europe/Stockholm]"),
        (binary(parse("date", "2012-02-29"), B::Sub, parse("duration", "P1Y")), "2011-02-28"),
        (binary(parse("duration", "P1M"), B::Div, literal(2)), "P15DT5H14M33S"),
        (binary(parse("duration", "P1D"), B::Div, literal(3)), "PT8H"),
        (binary(parse("duration", "P1D"), B::Div, literal(0.3)), "P3DT8H"),
        (binary(parse("duration", "PT1S"), B::Mul, literal(0.5)), "PT0.5S"),
        (binary(parse("duration", "PT-1S"), B::Add, parse("duration", "PT0.999S")), "PT-0.001S"),
    ] {
        assert_eq!(text_of(&expression), expected, "of {expression:?}");
    }
    golden([
        (
            binary(parse("date", "+999999999-12-31"), B::Add, parse("duration", "P1D")),
            "ArgumentError: InvalidArgumentValue",
        ),
        (binary(parse("date", "2011-01-31"), B::Add, literal(1)), "TypeError: InvalidArgumentType"),
        (binary(parse("duration", "P1D"), B::Div, literal(0)), "ArithmeticError: DivisionByZero"),
    ]);
}

#[test]
fn differences_inherit_missing_components() {
    let stockholm = |text: &str| parse("datetime", &format!("{text}[Europe/Stockholm]"));
    for (a, b, expected) in [
        (parse("date", "1984-10-11"), parse("date", "2015-06-24"), "P30Y8M13D"),
        (parse("date", "2015-06-24"), parse("date", "1984-10-11"), "P-30Y-8M-13D"),
        (parse("date", "2024-01-31"), parse("date", "2024-02-29"), "P29D"),
        (parse("date", "2024-02-29"), parse("date", "2024-01-31"), "P-29D"),
        (parse("date", "2024-02-29"), parse("date", "2025-02-28"), "P11M30D"),
        (parse("localdatetime", "2024-01-31T10:00"), parse("localdatetime", "2024-03-01T09:00"), "P29DT23H"),
        (parse("localtime", "14:30"), parse("date", "2015-06-24"), "PT-14H-30M"),
        (stockholm("2017-10-29T00:00"), parse("localtime", "04:00"), "PT5H"),
        (stockholm("2017-10-29T00:00"), stockholm("2017-10-30T00:00"), "P1D"),
        (parse("date", "-999999999-01-01"), parse("date", "+999999999-12-31"), "P1999999998Y11M30D"),
    ] {
        assert_eq!(text_of(&call("duration.between", [a.clone(), b.clone()])), expected, "{a:?} to {b:?}");
    }
    let day = call("duration.inseconds", [stockholm("2017-10-29T00:00"), stockholm("2017-10-30T00:00")]);
    assert_eq!(text_of(&day), "PT25H");
}

#[test]
fn components_are_accessible_by_name() {
    let value = || parse("datetime", "1984-11-11T12:31:14.645876123[Europe/Stockholm]");
    let negative = || parse("duration", "PT-23H-59M-59.9S");
    golden([
        (property(value(), "weekYear"), "1984"),
        (property(value(), "microsecond"), "645876"),
        (property(value(), "timezone"), "'Europe/Stockholm'"),
        (property(value(), "offset"), "'+01:00'"),
        (property(value(), "epochMillis"), "469020674645"),
        (property(value(), "nonsense"), "TypeError: InvalidArgumentValue"),
        (property(negative(), "seconds"), "-86400"),
        (property(negative(), "nanosecondsOfSecond"), "100000000"),
    ]);
}

#[test]
fn clocks_come_from_the_statement() {
    assert_eq!(text_of(&call("datetime", [])), "2026-11-24T02:30:00.123456Z");
    assert_eq!(text_of(&call("datetime.transaction", [])), "2026-11-24T02:29:59.123456Z");
    assert_eq!(text_of(&call("date", [])), "2026-11-24");
    assert_eq!(text_of(&call("localtime.statement", [literal("Asia/Tokyo")])), "11:30:00.123456");
    assert_eq!(text(&call("timestamp", [])), "1795487400123");
}
