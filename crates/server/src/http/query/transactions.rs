//! Keeps explicit transactions between their requests. A transaction lives on the node on which it began.

use std::collections::HashMap;
use std::sync::Arc;

use hyper::StatusCode;
use parking_lot::Mutex;
use samyama_api::{Failure, Session, codes, gql};
use tokio::sync::oneshot;

use super::Rejection;
use super::run::QuerySession;
use crate::http::routes::Api;
use crate::limits::HTTP_TRANSACTION_IDLE_TIMEOUT;

/// The user and database of a transaction. Only a matching request can continue it.
#[derive(PartialEq, Eq)]
pub struct Owner {
    /// The authentication scheme. A token and a password can identify different users with the same name.
    pub scheme: Arc<str>,
    pub user: String,
    pub database: Arc<str>,
    pub api: Api,
}

/// Requests ownership of a parked transaction from its task.
type Claim = oneshot::Sender<oneshot::Sender<(QuerySession, TransactionHandle)>>;

/// Transactions by id. An entry without a claim is in use. Each counts as a connection, which bounds their
/// number.
#[derive(Default)]
pub struct OpenTransactions(Mutex<HashMap<u64, (Owner, Option<Claim>)>>);

/// The entry of one transaction. Dropping the handle removes it.
pub struct TransactionHandle {
    pub id: u64,
    all: Arc<OpenTransactions>,
}

impl OpenTransactions {
    pub fn add(self: &Arc<Self>, owner: Owner) -> TransactionHandle {
        let mut open = self.0.lock();
        // Clients of the transactional API read the id as a signed integer.
        let mut ids = std::iter::repeat_with(|| rand::random::<u64>() >> 1);
        let id = ids.find(|id| !open.contains_key(id)).unwrap_or_default();
        open.insert(id, (owner, None));
        TransactionHandle { id, all: Arc::clone(self) }
    }

    /// Takes a transaction for the duration of one request.
    pub(super) async fn claim(
        &self,
        id: &str,
        owner: &Owner,
    ) -> Result<(QuerySession, TransactionHandle), Rejection> {
        let claim = {
            let mut open = self.0.lock();
            let entry =
                id.parse().ok().and_then(|id| open.get_mut(&id)).filter(|(existing, _)| existing == owner);
            entry.ok_or_else(|| not_found(id, owner.api))?.1.take().ok_or_else(in_use)?
        };
        let (sender, receiver) = oneshot::channel();
        // If the transaction has ended meanwhile, the sender is dropped.
        drop(claim.send(sender));
        receiver.await.map_err(|_| not_found(id, owner.api))
    }
}

fn not_found(id: &str, api: Api) -> Rejection {
    let reason = format!(
        "Transaction with Id: \"{id:.40}\" was not found. It has ended, was rolled back after {} seconds without a request, or belongs \
         to another user, database or node. All requests of a transaction must go to the same node.",
        HTTP_TRANSACTION_IDLE_TIMEOUT.as_secs()
    );
    match api {
        Api::Query => Rejection::invalid(StatusCode::NOT_FOUND, reason),
        Api::Transactional => Failure::new(codes::TRANSACTION_NOT_FOUND, gql::TERMINATED, reason).into(),
    }
}

fn in_use() -> Rejection {
    let reason = "Another request is using this transaction. Wait for its response.";
    let failure = Failure::new(codes::TRANSACTION_ACCESSED_CONCURRENTLY, gql::CONFLICT, reason);
    Rejection { status: StatusCode::CONFLICT, failure }
}

impl TransactionHandle {
    /// Parks the session in a separate task until a request claims it, and rolls back on timeout.
    pub fn park(self, mut parked: QuerySession) {
        let (claim, claimed) = oneshot::channel();
        if let Some(entry) = self.all.0.lock().get_mut(&self.id) {
            entry.1 = Some(claim);
        }
        tokio::spawn(async move {
            let waiting = async {
                tokio::select! {
                    biased;
                    claimed = tokio::time::timeout(HTTP_TRANSACTION_IDLE_TIMEOUT, claimed) => claimed,
                    never = parked.session.wait_while_idle() => match never {},
                }
            };
            let unclaimed = match parked.connection.slot.unless_closed(waiting).await {
                Some(Ok(Ok(request))) => request.send((parked, self)).err(),
                _ => Some((parked, self)),
            };
            if let Some((mut parked, _handle)) = unclaimed {
                parked.session.reset().await;
            }
        });
    }
}

impl Drop for TransactionHandle {
    fn drop(&mut self) {
        self.all.0.lock().remove(&self.id);
    }
}
