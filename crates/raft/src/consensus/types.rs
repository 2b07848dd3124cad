//! openraft's type configuration. It is written by hand because it is generic over the runtime.

use std::fmt::{self, Display};
use std::marker::PhantomData;

use bytes::Bytes;
use openraft::entry::EntryPayload;
use openraft::{OptionalSend, RaftTypeConfig};
use serde::{Deserialize, Serialize};

use crate::types::MemberRecord;
use crate::{Applied, MemberId};

pub(crate) use crate::runtime::Runtime;

/// A proposal: bytes that are encoded once and shared by the log, the requests to peers, and the state
/// machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal(pub Bytes);

impl Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// The result of applying an entry, which openraft returns to the proposer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome(pub Applied);

/// openraft's type configuration for the runtime `T`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cfg<T>(PhantomData<T>);

impl<T: Runtime> RaftTypeConfig for Cfg<T> {
    type D = Proposal;
    type R = Outcome;
    type NodeId = MemberId;
    type Node = MemberRecord;
    type Term = u64;
    type LeaderId = openraft::impls::leader_id_adv::LeaderId<u64, u64>;
    type Vote = openraft::Vote<Self::LeaderId>;
    type Membership = Membership;
    type MembershipEdit = openraft::ChangeMembers<MemberId, MemberRecord>;
    type Payload = EntryPayload<Proposal, Membership>;
    type Entry = openraft::Entry<Self::LeaderId, Self::Payload>;
    type AsyncRuntime = T::Rt;
    type Responder<X>
        = openraft::impls::ProgressResponder<Self, X>
    where
        X: OptionalSend + 'static;
    type Batch<X>
        = openraft::impls::InlineBatch<X>
    where
        X: OptionalSend + 'static;
    type ErrorSource = openraft::impls::BoxedErrorSource;
}

pub(crate) type Membership = openraft::Membership<MemberId, MemberRecord>;
pub(crate) type Raft<T> = openraft::Raft<Cfg<T>, super::apply::Machine<T>>;
pub(crate) type OLogId<T> = openraft::alias::LogIdOf<Cfg<T>>;
pub(crate) type OVote<T> = openraft::alias::VoteOf<Cfg<T>>;
pub(crate) type OEntry<T> = openraft::alias::EntryOf<Cfg<T>>;
pub(crate) type OMembership<T> = openraft::alias::StoredMembershipOf<Cfg<T>>;
