//! Tests the linearizability checker for false negatives and false positives.

use samyama_sim::linearizability::*;

fn op(begin: u64, end: u64, call: RegisterCall) -> Operation {
    Operation { begin, end: Some(end), call }
}

#[test]
fn concurrent_operations_may_be_reordered() {
    let history = [
        op(0, 10, RegisterCall::Write(1)),
        op(2, 4, RegisterCall::Read(None)),
        op(5, 7, RegisterCall::Read(Some(1))),
    ];
    assert!(check(&history).is_ok());
}

#[test]
fn a_stale_read_is_detected() {
    let history = [
        op(0, 10, RegisterCall::Write(1)),
        op(2, 4, RegisterCall::Read(Some(1))),
        op(5, 7, RegisterCall::Read(None)),
    ];
    assert!(check(&history).is_err());
}

#[test]
fn a_lost_write_is_detected() {
    let history = [
        op(0, 1, RegisterCall::Write(1)),
        op(2, 3, RegisterCall::Write(2)),
        op(4, 5, RegisterCall::Read(Some(1))),
    ];
    assert!(check(&history).is_err());
}

#[test]
fn an_indeterminate_operation_may_take_effect_late_or_never() {
    let unknown = Operation { begin: 0, end: None, call: RegisterCall::Write(7) };
    assert!(
        check(&[unknown, op(1, 2, RegisterCall::Read(None)), op(50, 51, RegisterCall::Read(Some(7)))])
            .is_ok()
    );
    assert!(check(&[unknown, op(1, 2, RegisterCall::Read(None))]).is_ok());
    assert!(
        check(&[unknown, op(1, 2, RegisterCall::Read(Some(7))), op(3, 4, RegisterCall::Read(None))]).is_err()
    );
}

#[test]
fn compare_and_set_results_are_checked() {
    let cas = |done| RegisterCall::CompareAndSet { old: 1, new: 2, done: Some(done) };
    assert!(
        check(&[
            op(0, 1, RegisterCall::Write(1)),
            op(2, 3, cas(true)),
            op(4, 5, RegisterCall::Read(Some(2)))
        ])
        .is_ok()
    );
    assert!(check(&[op(0, 1, RegisterCall::Write(1)), op(2, 3, cas(false))]).is_err());
    assert!(check(&[op(0, 1, RegisterCall::Write(3)), op(2, 3, cas(true))]).is_err());
    let both = [op(0, 1, RegisterCall::Write(1)), op(2, 9, cas(true)), op(3, 8, cas(true))];
    assert!(check(&both).is_err(), "only one compare-and-set can succeed");
}
