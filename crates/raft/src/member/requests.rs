//! Dispatches the requests of peers.

use std::pin::pin;
use std::sync::Arc;

use samyama_base::failpoints::{self, Failpoint};
use samyama_base::panics;

use super::Member;
use super::change::Change;
use crate::Reason;
use crate::consensus::serve::LOST_WRITES;
use crate::messages::{Request, Response};
use crate::network::GroupHandler;
use crate::runtime::Runtime;

impl<T: Runtime> Member<T> {
    /// Returns this member's handler for peer requests.
    pub(crate) fn peer_handler(&self) -> GroupHandler {
        let inner = Arc::clone(&self.inner);
        Arc::new(move |from, request| {
            let inner = Arc::clone(&inner);
            Box::pin(async move {
                let handler = pin!(async {
                    failpoints::hit(Failpoint::PeerResponse);
                    let request = Request::decode(request).map_err(|error| error.to_string());
                    let request = request.and_then(|request| inner.admit(from, request));
                    if matches!(request, Ok(Request::Append { .. } | Request::Heartbeat { .. })) {
                        let now = T::now();
                        inner.heartbeats.failure_detector.record_contact(from, now);
                        if matches!(request, Ok(Request::Append { .. })) {
                            inner.timer.restart(now);
                        }
                    }
                    match request {
                        Ok(Request::UpdateAddress { address }) => {
                            match inner.change_members(Change::Move { id: from, address }).await {
                                Ok(()) => Response::AddressRecorded,
                                Err(error) => Response::Rejected(error.to_string()),
                            }
                        }
                        Ok(Request::Heartbeat { version, led }) => {
                            let (now, timeout) = (T::now(), inner.random_election_timeout());
                            inner.heartbeats.handle_heartbeat(from, version, led, now, timeout)
                        }
                        Ok(Request::Health(report)) => inner.handle_health(from, &report),
                        Ok(Request::Matched) => inner.handle_matched(from),
                        Ok(Request::History { name }) => inner.resend_history(from, &name),
                        Ok(Request::Crashing) => inner.record_crash(from),
                        Ok(Request::Displaced) => {
                            inner.cluster_membership.wiped.notify_one();
                            Response::Accepted
                        }
                        Ok(Request::LeaderTimeout { leader }) => inner.handle_leader_timeout(leader),
                        Ok(Request::Report) => match inner.reporter.get().and_then(|report| report()) {
                            Some(report) => Response::Report(report),
                            None => Response::Rejected("this node is starting".into()),
                        },
                        Ok(Request::Members { leave }) => {
                            let confirmed = inner.confirm_members(leave.then_some(from)).await;
                            confirmed.map_or_else(Response::Rejected, Response::Members)
                        }
                        Ok(Request::Applied { index }) => inner.respond_when_applied(index).await,
                        Ok(Request::Fingerprint { index }) => match inner.fingerprint_at(index) {
                            Some(fingerprint) => Response::Fingerprint(fingerprint),
                            None => {
                                Response::Rejected(format!("the fingerprint at {index} is not known here"))
                            }
                        },
                        Ok(request) => match inner.wake_for(from, &request) {
                            Ok(()) => {
                                if matches!(request, Request::Transfer { .. }) {
                                    inner.watched.elections.record_campaign(Reason::Transfer);
                                    inner.timer.record_transfer(T::now());
                                }
                                inner.server.handle(request).await
                            }
                            Err(reason) => Response::Rejected(reason),
                        },
                        Err(reason) => Response::Rejected(reason),
                    }
                });
                // It is safe to contain a panic here. openraft's state is changed by its own tasks only. A
                // snapshot that is being received is removed while a chunk is added to it, so after a panic
                // it is received again from the start.
                let reply = panics::contained_future(handler).await;
                if matches!(&reply, Ok(Response::Rejected(reason)) if reason.ends_with(LOST_WRITES)) {
                    inner.report_corruption(LOST_WRITES.into());
                }
                reply
                    .unwrap_or_else(|id| {
                        Response::Rejected(format!("internal error on the peer; see {id} in its log"))
                    })
                    .encode()
            })
        })
    }
}
