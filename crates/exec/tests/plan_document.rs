//! Tests of the plan document. Bytes that msgspec wrote (`tests/unit/plan_format/every_kind.py`) are decoded
//! completely, and corrupt input is rejected with a descriptive error.

use samyama_exec::plan::{Expression, Operator};
use samyama_exec::{Plan, PlanKind, PlanMode, TextPart};
use samyama_graph::Value;

fn every_kind() -> Vec<u8> {
    let text: String = include_str!("fixtures/every_kind.plan.hex").split_whitespace().collect();
    (0..text.len()).step_by(2).map(|i| u8::from_str_radix(&text[i..i + 2], 16).unwrap()).collect()
}

/// Returns the sample document with one occurrence of `from` replaced by `to`, which
/// must have the same length.
fn replaced(from: &[u8], to: &[u8]) -> Vec<u8> {
    assert_eq!(from.len(), to.len(), "the replacement must have the same length");
    let mut bytes = every_kind();
    let at = bytes.windows(from.len()).position(|w| w == from).expect("the sample contains the string");
    bytes[at..at + to.len()].copy_from_slice(to);
    bytes
}

#[test]
fn every_kind_is_read() {
    let plan = Plan::decode(&every_kind()).unwrap();
    assert_eq!(plan.kind(), PlanKind::ReadWrite);
    assert_eq!(plan.mode(), PlanMode::Explain);
    assert_eq!(plan.slots(), 4);
    assert!(!plan.cacheable());
    assert_eq!(plan.columns()[0][1], TextPart::Literal(0));
    assert_eq!(plan.columns()[1], vec![]);
    assert_eq!(&*plan.parameters()[0], "name");
    assert_eq!(plan.notifications()[0].offset, 3);
    let Operator::Projection(projection) = &plan.root().input else {
        panic!("expected a projection below the root")
    };
    let Operator::Union(union) = &projection.input else { panic!("expected a union below the projection") };
    assert_eq!(union.inputs[1].info().rows, 2.5);
    assert_eq!(&*union.inputs[1].info().details, "details");
    assert_eq!(union.inputs.last().unwrap().name(), "DropConstraint");
}

#[test]
fn literals_keep_type_and_value() {
    let plan = Plan::decode(&every_kind()).unwrap();
    let Operator::Projection(projection) = &plan.root().input else {
        panic!("expected a projection below the root")
    };
    let literals: Vec<&Value> = projection
        .expressions
        .iter()
        .map_while(|e| if let Expression::Literal { value } = e { Some(value) } else { None })
        .collect();
    assert!(matches!(literals[0], Value::Null));
    assert!(matches!(literals[1], Value::Boolean(true)));
    assert!(matches!(literals[4], Value::String(s) if &**s == "é𝄞"));
    assert!(matches!(literals[6], Value::Integer(0)));
    assert!(matches!(literals[15], Value::Integer(i64::MAX)));
    assert!(matches!(literals[16], Value::Integer(i64::MIN)));
    assert!(matches!(literals[17], Value::Float(x) if x.to_bits() == 0.0_f64.to_bits()));
    assert!(matches!(literals[18], Value::Float(x) if x.to_bits() == (-0.0_f64).to_bits()));
    assert!(matches!(literals[23], Value::Float(x) if x.is_nan()));
    assert_eq!(literals.len(), 24);
}

#[test]
fn describe_shows_every_operator() {
    let Value::Map(top) = Plan::decode(&every_kind()).unwrap().describe() else { panic!("a map") };
    let Some(Value::String(name)) = top.get("operatorType") else { panic!("a name") };
    assert_eq!(&**name, "ProduceResults");
    assert!(matches!(top.get("children"), Some(Value::List(children)) if children.len() == 1));
}

#[test]
fn decode_errors_name_the_cause() {
    let message = |bytes: &[u8]| Plan::decode(bytes).unwrap_err().message;
    let operator = message(&replaced(b"OptionalApply", b"OptionalAppli"));
    assert!(operator.contains("OptionalAppli"), "{operator}");
    let field = message(&replaced(b"lower_included", b"lower_includet"));
    assert!(field.contains("lower_includet"), "{field}");
    let version = message(&replaced(b"\xa7version\x01", b"\xa7version\x02"));
    assert!(version.contains("version 2"), "{version}");
    let slots = message(&replaced(b"\xa5slots\x04", b"\xa5slots\x03"));
    assert!(slots.contains("slot 3") && slots.contains("3 slots"), "{slots}");
}

#[test]
fn a_read_only_plan_may_not_write() {
    let mut bytes = every_kind();
    let at = bytes.windows(8).position(|w| w == b"\xa4kind\xa2rw").expect("the plan's kind");
    bytes.splice(at..at + 8, *b"\xa4kind\xa1r");
    let message = Plan::decode(&bytes).unwrap_err().message;
    assert!(message.contains("Create in a plan of kind `r`"), "{message}");
}

#[test]
fn truncated_or_corrupt_plans_do_not_panic() {
    let bytes = every_kind();
    for end in (0..bytes.len()).step_by(5) {
        assert!(Plan::decode(&bytes[..end]).is_err(), "a plan truncated at byte {end} was accepted");
    }
    for at in (0..bytes.len()).step_by(5) {
        let mut corrupt = bytes.clone();
        corrupt[at] ^= 0x81;
        let _ = Plan::decode(&corrupt);
    }
}

/// Returns a plan with `operators` Eager operators below the root, and a Filter whose condition is
/// `expressions` nested NOTs.
fn nested(operators: usize, expressions: usize) -> Vec<u8> {
    let mut bytes = b"\x87\xa7version\x01\xa4kind\xa1r\xa4mode\xa3run\xa5slots\x01".to_vec();
    bytes.extend(
        b"\xa7columns\x90\xaaparameters\x90\xa4root\x84\xa2op\xaeProduceResults\xa4info\x80\xa5slots\x90\xa5input",
    );
    for _ in 0..operators {
        bytes.extend(b"\x84\xa2op\xa5Eager\xa4dead\x90\xa4info\x80\xa5input");
    }
    bytes.extend(b"\x84\xa2op\xa6Filter\xa4info\x80\xa9predicate");
    for _ in 0..expressions {
        bytes.extend(b"\x83\xa2op\xa5Unary\xa8operator\xa3not\xa7operand");
    }
    bytes.extend(b"\x82\xa2op\xa7Literal\xa5value\xc0\xa5input\x82\xa2op\xa8Argument\xa4info\x80");
    bytes
}

/// Plans that nest up to the limit are decoded, deeper ones are rejected. This must work with the 2 MiB of
/// stack that a test has, also in a debug build, which needs the most stack per call.
#[test]
fn depth_is_bounded() {
    assert!(Plan::decode(&nested(4_000, 0)).is_ok());
    assert!(Plan::decode(&nested(0, 4_000)).is_ok());
    for (operators, expressions) in [(4_100, 0), (0, 4_100), (100_000, 0), (0, 100_000)] {
        let error = Plan::decode(&nested(operators, expressions)).unwrap_err();
        assert!(error.message.contains("levels deep"), "{}", error.message);
    }
}
