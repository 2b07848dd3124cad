//! Tests of the built-in functions, one table per family.

use std::sync::Arc;

use samyama_exec::expression::functions::{all, element_id};
use samyama_exec::plan::{BinaryOperator as B, ComparisonOperator as C, Expression as E};
use samyama_exec::{Access, Parameters};
use samyama_graph::{Date, DateTime, Duration, LocalTime, NodeId, Time, Value, Zone};

use crate::common::*;

const WRONG: &str = "TypeError: InvalidArgumentValue";
const RANGE: &str = "ArgumentError: NumberOutOfRange";

fn s(text: &str) -> E {
    literal(text)
}

#[test]
fn strings() {
    golden([
        (call("substring", [s("héllo"), literal(1), literal(3)]), "'éll'"),
        (call("substring", [s("abc"), literal(9)]), "''"),
        (call("substring", [s("abc"), literal(-1)]), RANGE),
        (call("left", [s("aé𝄞"), literal(2)]), "'aé'"),
        (call("right", [s("aé𝄞"), literal(2)]), "'é𝄞'"),
        (call("right", [s("a"), literal(5)]), "'a'"),
        (call("left", [s("a"), literal(-1)]), RANGE),
        (call("trim", [s("  a ")]), "'a'"),
        (call("ltrim", [s("xxax"), s("x")]), "'ax'"),
        (call("rtrim", [s(" a ")]), "' a'"),
        (call("replace", [s("aXbX"), s("X"), s("--")]), "'a--b--'"),
        (call("replace", [s("aXbX"), s("X"), s("-"), literal(1)]), "'a-bX'"),
        (call("replace", [s("ab"), s(""), s("-")]), "'-a-b-'"),
        (call("split", [s("a,b,"), s(",")]), "['a', 'b', '']"),
        (call("split", [s("a,b;c"), list([s(","), s(";")])]), "['a', 'b', 'c']"),
        (call("split", [s("añ"), s("")]), "['a', 'ñ']"),
        (call("split", [null(), s(",")]), "null"),
        (call("reverse", [s("aé")]), "'éa'"),
        (call("toupper", [s("straße")]), "'STRASSE'"),
        (call("tolower", [literal(1)]), WRONG),
        (call("size", [s("aé𝄞")]), "3"),
        (call("char_length", [s("aé")]), "2"),
    ]);
}

#[test]
fn lists() {
    let three = || list([literal(1), literal(2), literal(3)]);
    let n = |n: i64| literal(n);
    golden([
        (call("head", [three()]), "1"),
        (call("last", [three()]), "3"),
        (call("tail", [three()]), "[2, 3]"),
        (call("tail", [list([])]), "[]"),
        (call("head", [list([])]), "null"),
        (call("head", [null()]), "null"),
        (call("size", [three()]), "3"),
        (call("size", [literal(1)]), WRONG),
        (call("isempty", [map([])]), "true"),
        (call("reverse", [three()]), "[3, 2, 1]"),
        (call("range", [n(0), n(3)]), "[0, 1, 2, 3]"),
        (call("range", [n(3), n(0), n(-2)]), "[3, 1]"),
        (call("range", [n(3), n(0)]), "[]"),
        (call("range", [n(0), n(3), n(-1)]), "[]"),
        (call("range", [n(2), n(2), n(-1)]), "[2]"),
        (call("range", [n(i64::MAX - 1), n(i64::MAX)]), "[9223372036854775806, 9223372036854775807]"),
        (call("range", [n(0), n(1), n(0)]), RANGE),
        (call("range", [literal(true), n(1), n(1)]), "ArgumentError: InvalidArgumentType"),
        (call("range", [n(0), null()]), "ArgumentError: InvalidArgumentType"),
        (call("coalesce", [null(), n(1), call("range", [n(0), n(1), n(0)])]), "1"),
        (call("coalesce", [null()]), "null"),
    ]);
}

#[test]
fn conversions() {
    golden([
        (call("tointeger", [s("2.9")]), "2"),
        (call("tointeger", [s(" 42 ")]), "null"),
        (call("tointeger", [s("foo")]), "null"),
        (call("tointeger", [literal(-2.9)]), "-2"),
        (call("tointeger", [literal(1e300)]), "9223372036854775807"),
        (call("tointeger", [literal(true)]), "1"),
        (call("tointeger", [list([])]), WRONG),
        (call("tofloat", [s("1e3")]), "1000.0"),
        (call("tofloat", [s("inf")]), "null"),
        (call("tofloat", [literal(true)]), WRONG),
        (call("toboolean", [s("TRUE")]), "true"),
        (call("toboolean", [literal(0)]), "false"),
        (call("toboolean", [s("x")]), "null"),
        (call("toboolean", [literal(1.0)]), WRONG),
        (call("tostring", [literal(1.0)]), "'1.0'"),
        (call("tostring", [list([])]), WRONG),
        (call("tostring", [slot(0)]), WRONG),
        (call("tointegerornull", [list([])]), "null"),
        (call("tofloatlist", [list([s("1"), s("x"), null()])]), "[1.0, null, null]"),
        (call("tostringlist", [literal(1)]), WRONG),
        (call("valuetype", [list([literal(1), null()])]), "'LIST<INTEGER> NOT NULL'"),
        (call("valuetype", [literal(1)]), "'INTEGER NOT NULL'"),
        (call("nullif", [literal(1), literal(1.0)]), "null"),
    ]);
}

#[test]
fn numbers() {
    golden([
        (call("abs", [literal(i64::MIN)]), "ArithmeticError: IntegerOverflow"),
        (call("abs", [literal(-1.5)]), "1.5"),
        (call("sign", [literal(-1.5)]), "-1"),
        (call("ceil", [literal(1.2)]), "2.0"),
        (call("floor", [literal(-1.2)]), "-2.0"),
        (call("round", [literal(2.5)]), "3.0"),
        (call("round", [literal(-2.5)]), "-2.0"),
        (call("round", [literal(1.25), literal(1)]), "1.3"),
        (call("round", [literal(-1.25), literal(1)]), "-1.3"),
        (call("round", [literal(1.25), literal(1), s("HALF_EVEN")]), "1.2"),
        (call("round", [literal(1.25), literal(1), s("HALF_DOWN")]), "1.2"),
        (call("round", [literal(1.21), literal(1), s("UP")]), "1.3"),
        (call("round", [literal(1.2), literal(-1)]), RANGE),
        (call("round", [literal(1.2), literal(1), s("x")]), "ArgumentError: InvalidArgumentValue"),
        (call("round", [literal(1e300), literal(300)]), "1.0E300"),
        (call("sqrt", [literal(-1)]), "NaN"),
        (call("log", [literal(0)]), "-Infinity"),
        (call("atan2", [literal(1), literal(0)]), "1.5707963267948966"),
        (call("isnan", [literal(f64::NAN)]), "true"),
        (call("sin", [s("x")]), WRONG),
        (call("pi", []), "3.141592653589793"),
    ]);
}

#[test]
fn points() {
    let point = |x: f64, y: f64| call("point", [map([("x", literal(x)), ("y", literal(y))])]);
    let earth = |x: f64, y: f64| call("point", [map([("longitude", literal(x)), ("latitude", literal(y))])]);
    golden([
        (point(1.0, 2.0), "point({x: 1.0, y: 2.0, crs: 'cartesian'})"),
        (earth(181.0, 91.0), "ArgumentError: InvalidArgumentValue"),
        (call("point", [map([("x", literal(1))])]), "ArgumentError: InvalidArgumentValue"),
        (call("point", [map([("x", null()), ("y", literal(1))])]), "null"),
        (call("point.distance", [point(0.0, 0.0), point(3.0, 4.0)]), "5.0"),
        (call("point.distance", [point(0.0, 0.0), earth(3.0, 4.0)]), "null"),
        (call("point.withinbbox", [point(1.0, 1.0), point(0.0, 0.0), point(2.0, 2.0)]), "true"),
        (call("point.withinbbox", [earth(179.5, 1.0), earth(179.0, 0.0), earth(-179.0, 2.0)]), "true"),
        (property(earth(1.0, 2.0), "latitude"), "2.0"),
        (property(point(1.0, 2.0), "latitude"), "ArgumentError: InvalidArgumentValue"),
        (property(point(1.0, 2.0), "crs"), "'cartesian'"),
    ]);
}

/// Returns edge cases for every type, including values that only a client or an old file can supply, and
/// multibyte strings.
fn edge_case_values() -> Vec<E> {
    let value = |value: Value| E::Literal { value };
    let zoned = |seconds, offset| {
        let zone = Zone::Offset(offset);
        value(Value::DateTime(Arc::new(DateTime { seconds, nanoseconds: 999_999_999, zone })))
    };
    let duration = |part: i64, nanoseconds| {
        value(Value::Duration(Arc::new(Duration { months: part, days: part, seconds: part, nanoseconds })))
    };
    let days = 365_241_780_471;
    vec![
        null(),
        literal(true),
        literal(i64::MIN),
        literal(i64::MAX),
        literal(-1),
        literal(2),
        literal(f64::NAN),
        literal(f64::NEG_INFINITY),
        literal(-1.5e300),
        literal(2.5),
        literal(""),
        literal("é"),
        literal("a😀é"),
        literal("day"),
        literal("2024-01-31T10:00:00.5é"),
        list([literal(1), null()]),
        list([]),
        map([("year", literal(i64::MAX)), ("hour", literal(-1))]),
        map([("days", literal(1e300)), ("months", literal(i64::MIN))]),
        map([]),
        slot(0),
        slot(2),
        E::PathBuild { slots: vec![0, 2, 1] },
        value(Value::Date(Date { days })),
        value(Value::Date(Date { days: -days })),
        value(Value::LocalTime(LocalTime { nanoseconds: 86_399_999_999_999 })),
        value(Value::Time(Time { nanoseconds: 0, offset_seconds: 64_800 })),
        zoned(days * 86_400, -64_800),
        zoned(-days * 86_400, 64_800),
        duration(i64::MAX, 999_999_999),
        duration(i64::MIN, 0),
        value(Value::Bytes(Arc::from([1_u8, 255]))),
    ]
}

/// Calls every function with arguments of every type; none may panic. Every function returns null for null
/// arguments, except those that handle null themselves.
#[test]
fn no_function_panics_on_any_type() {
    let values = edge_case_values();
    let (view, parameters) = (graph(), Parameters::default());
    let mut context = context(Access::Read(&view), &parameters);
    for (name, arity) in all() {
        for count in *arity.start()..=(*arity.end()).min(3) {
            for (i, first) in values.iter().enumerate() {
                for (j, second) in values.iter().enumerate().take(if count > 1 { values.len() } else { 1 }) {
                    // The third argument also takes every value, but not in combination with every pair.
                    let third = &values[(i * 7 + j * 3) % values.len()];
                    let arguments = [first, second, third].into_iter().take(count).cloned();
                    let _ = evaluate_in(&call(name, arguments), &mut context);
                }
            }
            let handles_null =
                matches!(name, "exists" | "range" | "valuetype" | "nullif" | "apoc.util.validatepredicate");
            // APOC and GDS functions have their own null handling, which is compared with the originals.
            if count > 0 && !handles_null && !name.starts_with("apoc.") && !name.starts_with("gds.") {
                // As in Neo4j.
                let rejects_null = name.ends_with(".truncate") || name.starts_with("datetime.fromepoch");
                let expected = if rejects_null { "TypeError: InvalidArgumentValue" } else { "null" };
                assert_eq!(text(&call(name, (0..count).map(|_| null()))), expected, "{name} of null");
            }
        }
    }
}

/// Evaluates every operator, index access and slice with operands of every type; none may panic.
#[test]
fn no_operator_panics_on_any_type() {
    let values = edge_case_values();
    let (view, parameters) = (graph(), Parameters::default());
    let mut context = context(Access::Read(&view), &parameters);
    let mut evaluate = |expression: &E| drop(evaluate_in(expression, &mut context));
    let operators =
        [B::Add, B::Sub, B::Mul, B::Div, B::Mod, B::Pow, B::Xor, B::In, B::Regex, B::StartsWith, B::Contains];
    for a in &values {
        for b in &values {
            for operator in operators {
                evaluate(&binary(a.clone(), operator, b.clone()));
            }
            for operator in [C::Equal, C::Less, C::GreaterOrEqual] {
                evaluate(&compare(a.clone(), operator, b.clone()));
            }
            let (left, right) = (Box::new(a.clone()), Box::new(b.clone()));
            evaluate(&E::Index { container: left.clone(), index: right.clone() });
            evaluate(&E::Slice { list: left, start: Some(right), end: None });
        }
    }
}

/// Replaces or inserts characters, including multibyte ones, at every position of parsed strings. No function
/// may panic.
#[test]
fn parsers_respect_character_boundaries() {
    let texts = [
        "2015-07-21T21:40:32.142+01:00[Europe/London]",
        "20150721T214032,142-0100",
        "+12015-W30-2",
        "21:40:32.142Z",
        "P1Y2M3W4DT5H6M7.123456789S",
        "P1.123456789012345678D",
        "P2012-02-02T14:37:21.545",
        "-9007199254740993.0e-12",
        "[a-z&&[^é]]\\p{Lu}{2,3}(?i)x",
    ];
    let functions = [
        "date",
        "time",
        "localtime",
        "datetime",
        "localdatetime",
        "duration",
        "tointeger",
        "tofloat",
        "toboolean",
    ];
    let (view, parameters) = (graph(), Parameters::default());
    let mut context = context(Access::Read(&view), &parameters);
    let mut evaluate = |expression: &E| drop(evaluate_in(expression, &mut context));
    for text in texts {
        for (at, _) in text.char_indices() {
            for bad in ["é", "😀", "\0", "9", "-"] {
                for rest in [&text[at..], &text[at + text[at..].chars().next().unwrap().len_utf8()..]] {
                    let broken = format!("{}{bad}{rest}", &text[..at]);
                    for function in functions {
                        evaluate(&call(function, [literal(&*broken)]));
                    }
                    evaluate(&binary(literal("é9-"), B::Regex, literal(&*broken)));
                }
            }
        }
    }
}

#[test]
fn random_numbers_follow_the_statement_seed() {
    let view = graph();
    let parameters = Parameters::default();
    let draw = || {
        let mut context = context(Access::Read(&view), &parameters);
        let calls = list([call("rand", []), call("rand", []), call("randomuuid", [])]);
        samyama_exec::expression::functions::to_text(&evaluate_in(&calls, &mut context).unwrap())
    };
    assert_eq!(draw(), draw(), "the same seed gives the same numbers");
    let text = draw();
    let parts: Vec<&str> = text.trim_matches(['[', ']']).split(", ").collect();
    assert_ne!(parts[0], parts[1], "each evaluation draws a new number");
    let uuid = parts[2].trim_matches('\'');
    assert_eq!((uuid.len(), &uuid[14..15]), (36, "4"));
    assert!(matches!(&uuid[19..20], "8" | "9" | "a" | "b"), "{uuid}");
}

#[test]
fn element_ids_name_kind_and_database() {
    let Some(Value::String(text)) = element_id(&Value::Node(NodeId(7)), "uuid") else {
        panic!("a node has an element id")
    };
    assert_eq!(&*text, "4:uuid:7");
}
