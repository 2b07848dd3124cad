//! Sends the log to one follower, so that entries never wait for a commit notice.
//!
//! After each commit openraft makes a request without entries, the *commit notice*. If requests were simply
//! sent sequentially, the next entry would wait for the response to the notice, and each write would take two
//! round trips. But every request carries the commit index. So a notice is delayed briefly, and the next
//! request replaces it, whether the notice was sent by then or not.
//!
//! openraft treats a response as proof that it was still the leader when it made the newest request that the
//! response covers. Therefore only the response to the newest request is ever forwarded.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, select};
use futures_util::stream::{Fuse, unfold};
use futures_util::{Stream, StreamExt};
use openraft::AsyncRuntime;
use openraft::error::RPCError;
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{AppendEntriesRequest, AppendResult};

use super::network::Peer;
use super::types::{Cfg, Runtime};

/// A commit notice is delayed for two append round trips, clamped between this value and the heartbeat
/// interval, in case a request replaces it. Busy nodes reply slowly, and so get few notices. Followers apply
/// the last write of a burst that much later.
const NOTICE_DELAY_MIN: Duration = Duration::from_millis(2);

type Append<T> = AppendEntriesRequest<Cfg<T>>;
pub(super) type AppendOutcome<T> = Result<AppendResult<Cfg<T>>, RPCError<Cfg<T>>>;

/// Sends the requests and yields their outcomes. Ends after the first request that the follower has not
/// accepted.
pub(super) fn replicate<T: Runtime>(
    peer: &mut Peer<T>,
    requests: impl Stream<Item = Append<T>> + Send + Unpin + 'static,
    option: RPCOption,
) -> impl Stream<Item = AppendOutcome<T>> + Send {
    unfold(Some((peer, requests.fuse(), option, NOTICE_DELAY_MIN)), |state| async move {
        let (peer, mut requests, option, mut delay) = state?;
        let mut request = requests.next().await?;
        loop {
            let sent = match request.entries.is_empty() {
                true => send_notice(peer, request, &mut requests, &option, delay).await,
                false => {
                    let started = T::now();
                    let outcome = peer.append_entries(request, option.clone()).await;
                    delay = (2 * (T::now() - started)).min(option.hard_ttl()).max(NOTICE_DELAY_MIN);
                    Either::Left(outcome)
                }
            };
            match sent {
                Either::Left(outcome) => {
                    let should_continue = matches!(outcome, Ok(Ok(_)));
                    return Some((outcome, should_continue.then_some((peer, requests, option, delay))));
                }
                Either::Right(next) => request = next,
            }
        }
    })
}

/// Returns the outcome of a request without entries, or the request that has replaced it. A heartbeat is the
/// only request of its stream, so it is sent immediately.
async fn send_notice<T: Runtime>(
    peer: &mut Peer<T>,
    notice: Append<T>,
    requests: &mut Fuse<impl Stream<Item = Append<T>> + Send + Unpin>,
    option: &RPCOption,
    delay: Duration,
) -> Either<AppendOutcome<T>, Append<T>> {
    if let Ok(Some(next)) = T::Rt::timeout(delay, requests.next()).await {
        return Either::Right(next);
    }
    match select(pin!(peer.append_entries(notice, option.clone())), requests.next()).await {
        Either::Left((outcome, _)) => Either::Left(outcome),
        Either::Right((Some(next), _)) => Either::Right(next),
        Either::Right((None, sending)) => Either::Left(sending.await),
    }
}
