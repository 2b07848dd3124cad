//! The statements that simulated clients send. The Python front end compiled their plans from the queries in
//! `plans`.
//!
//! `tests/unit/plan_format/test_simulation_plans.py` recompiles the queries and compares. With `--update` it
//! writes the plans.

use std::sync::Arc;

use samyama_exec::{CancelFlag, CompletedWaits, ExecError, Parameters, Plan, SecurityContext};
use samyama_graph::{Map, Value};
use samyama_replica::engine::{Program, Statement};
use samyama_replica::keys::TransactionKeys;

const MEMORY_BYTES_MAX: usize = 64 << 20;

macro_rules! plans {
    ($($name:ident)*) => {
        pub struct Plans { $(pub $name: Arc<Plan>,)* }

        impl Plans {
            /// Loads all plans.
            ///
            /// # Errors
            /// When this program cannot read a plan.
            pub fn load() -> Result<Plans, ExecError> {
                Ok(Plans { $($name: Arc::new(Plan::decode(include_bytes!(concat!("../plans/", stringify!($name), ".plan")))?),)* })
            }
        }
    };
}

plans! {
    balances
    bulk
    bulks
    claim
    compare_and_set
    increment
    counters
    create_constraint
    create_index
    drop_constraint
    drop_index
    fail_midway
    get
    aborted_rows
    large
    move_money
    unique_register_key
    open_accounts
    payments
    pay
    put
    registers
    reset_claims
    serials
    write
}

/// Returns a statement without keys, and the flag that cancels it.
pub fn statement(plan: &Arc<Plan>, parameters: &[(&str, Value)]) -> (Arc<Statement>, CancelFlag) {
    keyed_statement(plan, parameters, TransactionKeys::default(), false)
}

/// A statement that takes effect at most once under its keys.
pub fn keyed_statement(
    plan: &Arc<Plan>,
    parameters: &[(&str, Value)],
    keys: TransactionKeys,
    claims_key: bool,
) -> (Arc<Statement>, CancelFlag) {
    let mut named = Map::new();
    for (name, value) in parameters {
        named.insert(Arc::from(*name), value.clone());
    }
    let cancel = CancelFlag::default();
    let statement = Statement {
        program: Program::Plan(Arc::clone(plan)),
        parameters: Parameters { named: Arc::new(named), literals: Vec::new() },
        memory_bytes_max: MEMORY_BYTES_MAX,
        // The executor would compare a deadline with the real clock. Clients that time out set the flag
        // instead.
        deadline: None,
        cancel: cancel.clone(),
        isolation: Default::default(),
        listing: Default::default(),
        transaction_ns: 0,
        statement_ns: None,
        resources: Arc::default(),
        security: SecurityContext::default(),
        keys,
        claims_key,
        digest: 0,
        waits: CompletedWaits::default(),
        origin: None,
    };
    (Arc::new(statement), cancel)
}
