//! Checks whether the history of one register is linearizable: whether there is an order of its operations
//! that explains all responses.
//!
//! This is Wing and Gong's algorithm with Lowe's memoization. It linearizes the operations one by one. The
//! next one must have begun before any of the remaining ones ended. If the search revisits the same set of
//! operations with the same value, it backtracks.
//!
//! An operation without a response may take effect at any time after its invocation, or never.

use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegisterCall {
    /// The value that was read. None if there was none.
    Read(Option<i64>),
    Write(i64),
    /// Changes the value to `new` if it is `old`. `done` is the result that the client saw, or None if it got
    /// no response.
    CompareAndSet {
        old: i64,
        new: i64,
        done: Option<bool>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    pub begin: u64,
    /// None if the client never learned the outcome.
    pub end: Option<u64>,
    pub call: RegisterCall,
}

impl RegisterCall {
    /// Returns the value after the operation, or None if its response is inconsistent with `value`.
    fn apply(self, value: Option<i64>) -> Option<Option<i64>> {
        match self {
            RegisterCall::Read(seen) => (seen == value).then_some(value),
            RegisterCall::Write(new) => Some(Some(new)),
            RegisterCall::CompareAndSet { old, new, done } => {
                let is_match = value == Some(old);
                if done.is_some_and(|done| done != is_match) {
                    return None;
                }
                Some(if is_match { Some(new) } else { value })
            }
        }
    }
}

/// A bitset of the operations that are already linearized.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Linearized(Vec<u64>);

impl Linearized {
    fn new(len: usize) -> Linearized {
        Linearized(vec![0; len.div_ceil(64)])
    }

    fn contains(&self, at: usize) -> bool {
        self.0[at / 64] >> (at % 64) & 1 == 1
    }

    fn flip(&mut self, at: usize) {
        self.0[at / 64] ^= 1 << (at % 64);
    }
}

/// Checks the operations on one register.
///
/// # Errors
/// When no order explains the responses. The message gives the length of the longest linearizable prefix.
pub fn check(operations: &[Operation]) -> Result<(), String> {
    // A read without a response is omitted. A write without a response is kept, because it may have taken
    // effect.
    let mut operations: Vec<Operation> = operations
        .iter()
        .filter(|operation| operation.end.is_some() || !matches!(operation.call, RegisterCall::Read(_)))
        .copied()
        .collect();
    operations.sort_by_key(|operation| (operation.begin, operation.end));
    let finished = operations.iter().filter(|operation| operation.end.is_some()).count();
    let mut linearized = Linearized::new(operations.len());
    let mut value = None;
    let mut seen = BTreeSet::new();
    // The operations in their order, each with the value before it.
    let mut path: Vec<(usize, Option<i64>)> = Vec::new();
    let (mut done, mut best, mut from) = (0, 0, 0);
    loop {
        if done == finished {
            return Ok(());
        }
        // The next operation must have begun before any of the remaining ones ended.
        let is_remaining = |at: &usize| !linearized.contains(*at);
        let first_end = (0..operations.len()).filter(is_remaining).filter_map(|at| operations[at].end).min();
        let next = (from..operations.len()).filter(is_remaining).find_map(|at| {
            if first_end.is_some_and(|end| operations[at].begin > end) {
                return None;
            }
            Some((at, operations[at].call.apply(value)?))
        });
        match next {
            Some((at, after)) => {
                linearized.flip(at);
                if seen.insert((linearized.clone(), after)) {
                    path.push((at, value));
                    value = after;
                    done += usize::from(operations[at].end.is_some());
                    best = best.max(done);
                    from = 0;
                } else {
                    linearized.flip(at);
                    from = at + 1;
                }
            }
            None => {
                let Some((at, before)) = path.pop() else {
                    return Err(format!("at most {best} of {finished} operations can be put in order"));
                };
                linearized.flip(at);
                value = before;
                done -= usize::from(operations[at].end.is_some());
                from = at + 1;
            }
        }
    }
}
