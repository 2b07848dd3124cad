//! The rows of SHOW TRANSACTIONS, TERMINATE TRANSACTIONS and dbms.listConnections, and the crash report.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use samyama_base::clock::now_ns;
use samyama_exec::expression::functions::to_text;
use samyama_graph::{DateTime, Duration, Map, Value, Zone};

use super::{ActiveTransaction, SessionActivity, SessionRegistry, Termination, transaction_id};
use crate::node::Row;
use crate::security::principal::Principal;
use crate::security::redaction;

impl SessionRegistry {
    /// Returns a row per active transaction, oldest first. Empty `ids` selects all.
    pub fn transactions(&self, ids: &[Value]) -> Vec<Row> {
        let now = now_ns();
        let row = |activity: &Arc<SessionActivity>| {
            let current = activity.current.lock();
            let current = current.as_ref()?;
            let id = current.id();
            let status = match activity.blocked_by.load(Ordering::Relaxed) {
                _ if current.termination.is_some() => "Terminated".to_owned(),
                0 => "Running".to_owned(),
                holder => format!("Blocked by: [{}]", transaction_id(&current.database, holder)),
            };
            let is_requested = ids.is_empty()
                || ids
                    .iter()
                    .any(|candidate| matches!(candidate, Value::String(candidate) if **candidate == id));
            let in_seconds =
                |ns: i128| ((ns / 1_000_000_000) as i64, (ns / 1_000_000 % 1_000) as u32 * 1_000_000);
            let (seconds, nanoseconds) = in_seconds(current.started_ns);
            let start = Value::DateTime(DateTime { seconds, nanoseconds, zone: Zone::Offset(0) }.into());
            let (seconds, nanoseconds) = in_seconds((now - current.started_ns).max(0));
            let elapsed = Duration { months: 0, days: 0, seconds, nanoseconds: nanoseconds as i32 };
            let row = vec![
                ("database", Value::from(&current.database)),
                ("currentQueryId", Value::from(format!("{id}-query-{}", current.queries))),
                ("transactionId", id.into()),
                ("connectionId", connection_id(activity).into()),
                ("clientAddress", client_address(activity).into()),
                ("username", user(activity)),
                ("currentQuery", redaction::redact_admitted(&current.query).into()),
                ("startTime", to_text(&start).into()),
                ("elapsedTime", Value::Duration(elapsed.into())),
                ("status", status.into()),
                ("metaData", Value::Map(Arc::clone(&current.metadata))),
                ("outerTransactionId", "".into()),
                ("parameters", Map::new().into()),
            ];
            is_requested.then_some(((current.started_ns, current.number), row))
        };
        self.sessions().iter().filter_map(row).collect::<BTreeMap<_, _>>().into_values().collect()
    }

    /// Logs the current statement of each session after a fatal signal. Skips what the crashed thread has locked.
    pub(in crate::node) fn log_running(&self) {
        const LOCK_TIMEOUT: std::time::Duration = std::time::Duration::from_millis(100);
        let Some(sessions) = self.open.try_lock_for(LOCK_TIMEOUT) else { return };
        for session in sessions.values() {
            if let Some(Some(current)) = session.current.try_lock_for(LOCK_TIMEOUT).as_deref() {
                tracing::error!(
                    transaction = current.id(),
                    user = session.principal.try_lock_for(LOCK_TIMEOUT).as_deref().map(Principal::name),
                    client = client_address(session),
                    elapsed_ms = ((now_ns() - current.started_ns) / 1_000_000) as i64,
                    query = redaction::redact_admitted(&current.query),
                    "running at the time of the crash"
                );
            }
        }
    }

    /// Returns a row for each session.
    pub fn connections(&self) -> Vec<Row> {
        let row = |activity: &Arc<SessionActivity>| {
            vec![
                ("connectionId", Value::from(connection_id(activity))),
                ("connectMillis", Value::Integer((activity.connected_ns / 1_000_000) as i64)),
                ("connector", if activity.info.peer.is_some() { "bolt" } else { "embedded" }.into()),
                ("username", user(activity)),
                ("userAgent", Value::from(&activity.info.user_agent)),
                ("clientAddress", client_address(activity).into()),
            ]
        };
        self.sessions().iter().map(row).collect()
    }

    /// Terminates transactions and returns a status row per id. Unauthorized ids are reported as not found.
    pub fn terminate(&self, ids: &[Value], is_permitted: impl Fn(&str) -> bool) -> Vec<Row> {
        let with_id = |session: Arc<SessionActivity>| {
            let id = session.current.lock().as_ref()?.id();
            Some((id, session))
        };
        let sessions: BTreeMap<_, _> = self.sessions().into_iter().filter_map(with_id).collect();
        let terminate = |id: &Value| {
            let Value::String(id) = id else { return (id.clone(), "A transaction id must be a string.") };
            let is_target = |current: &ActiveTransaction| current.id() == id.as_ref();
            let is_found = is_permitted(id)
                && sessions
                    .get(&**id)
                    .is_some_and(|activity| activity.terminate_if(Termination::Aborted, is_target));
            (
                Value::String(Arc::clone(id)),
                if is_found { "Transaction terminated." } else { "Transaction not found." },
            )
        };
        let row = |(id, message): (Value, &'static str)| {
            vec![("transactionId", id), ("username", Value::Null), ("message", message.into())]
        };
        ids.iter().map(terminate).map(row).collect()
    }
}

fn user(activity: &SessionActivity) -> Value {
    activity.principal.lock().name().into()
}

fn connection_id(activity: &SessionActivity) -> String {
    format!("bolt-{}", activity.connection)
}

fn client_address(activity: &SessionActivity) -> String {
    activity.info.peer.map(|peer| peer.to_string()).unwrap_or_default()
}
