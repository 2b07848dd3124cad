//! Limits the connections on the peer port, so that an attacker cannot exhaust file descriptors or lock
//! members out.
//!
//! An unauthenticated connection holds one of [`UNAUTHENTICATED_MAX`] slots. If none is free, the oldest
//! connection is closed: a member authenticates within milliseconds, so the oldest is likely an idle
//! attacker. An authenticated node has one connection per [`Channel`]. A new one replaces the old one, which
//! must be left over from a network failure or a previous process.

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::Channel;
use super::rejections::Rejections;
use crate::MemberId;

/// Maximum number of unauthenticated connections: half of the common open file limit of 1,024.
const UNAUTHENTICATED_MAX: usize = 512;
/// The same for one address. A follower opens a connection for each client whose writes it forwards, so many
/// of them can arrive together.
const UNAUTHENTICATED_PER_ADDRESS_MAX: usize = 256;
/// Maximum number of connections from authenticated nodes that are not members yet.
const NON_MEMBERS_MAX: usize = 32;
/// The delay added for each recent rejection from the same address.
const DELAY_PER_REJECTION: Duration = Duration::from_micros(100);
/// A member may share an address with an attacker, and must still connect well within an election timeout.
const DELAY_MAX: Duration = Duration::from_millis(50);

pub(crate) struct ConnectionSlots(Mutex<SlotTable>);

impl Default for ConnectionSlots {
    fn default() -> Self {
        let rejections = Rejections::new(DELAY_PER_REJECTION, DELAY_MAX);
        Self(Mutex::new(SlotTable {
            next: 0,
            unauthenticated: VecDeque::new(),
            authenticated: HashMap::new(),
            rejections,
        }))
    }
}

struct SlotTable {
    /// The number of the next connection.
    next: u64,
    /// Oldest first.
    unauthenticated: VecDeque<Unauthenticated>,
    authenticated: HashMap<(MemberId, Channel), Authenticated>,
    rejections: Rejections,
}

/// The connection is closed when its `closer` is dropped.
type Closer = oneshot::Sender<()>;

struct Unauthenticated {
    number: u64,
    address: IpAddr,
    closer: Closer,
}

struct Authenticated {
    number: u64,
    is_member: bool,
    /// Never used, only dropped.
    _closer: Closer,
}

/// The slot of one connection, released on drop.
pub(crate) struct ConnectionSlot {
    slots: Arc<ConnectionSlots>,
    number: u64,
    address: IpAddr,
    /// How long the connection has to wait before it is read.
    pub(crate) wait: Duration,
    /// Whether the peer has authenticated.
    pub(crate) is_authenticated: bool,
    holder: Option<(MemberId, Channel)>,
    closed: oneshot::Receiver<()>,
}

impl ConnectionSlots {
    /// Assigns a slot to a new connection, and closes an old one if there are too many.
    pub(crate) fn acquire(self: &Arc<Self>, address: IpAddr) -> ConnectionSlot {
        let (closer, closed) = oneshot::channel();
        let mut state = self.0.lock();
        let number = state.next;
        state.next += 1;
        let waiting = &mut state.unauthenticated;
        let from_address = waiting.iter().filter(|other| other.address == address).count();
        if from_address >= UNAUTHENTICATED_PER_ADDRESS_MAX {
            let oldest = waiting.iter().position(|other| other.address == address);
            drop(oldest.and_then(|oldest| waiting.remove(oldest)));
        } else if waiting.len() >= UNAUTHENTICATED_MAX {
            drop(waiting.pop_front());
        }
        waiting.push_back(Unauthenticated { number, address, closer });
        let wait = state.rejections.wait(address, Instant::now());
        ConnectionSlot {
            slots: Arc::clone(self),
            number,
            address,
            wait,
            is_authenticated: false,
            holder: None,
            closed,
        }
    }
}

impl ConnectionSlot {
    /// Moves the connection to an authenticated slot. Returns false if none is available.
    pub(crate) fn promote(&mut self, peer: MemberId, channel: Channel, is_member: bool) -> bool {
        let mut state = self.slots.0.lock();
        let found = state.unauthenticated.iter().position(|other| other.number == self.number);
        let Some(waiting) = found.and_then(|found| state.unauthenticated.remove(found)) else { return false };
        let non_members = state.authenticated.values().filter(|other| !other.is_member).count();
        if !is_member && non_members >= NON_MEMBERS_MAX {
            return false;
        }
        let authenticated = Authenticated { number: self.number, is_member, _closer: waiting.closer };
        state.authenticated.insert((peer, channel), authenticated);
        self.holder = Some((peer, channel));
        true
    }

    /// Resolves when the connection has to be closed, because its slot was given to another one.
    pub(crate) async fn closed(&mut self) {
        // Nothing is ever sent. The error indicates that the sender was dropped.
        let _ = (&mut self.closed).await;
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let mut state = self.slots.0.lock();
        match self.holder {
            Some(holder) => {
                if state
                    .authenticated
                    .get(&holder)
                    .is_some_and(|authenticated| authenticated.number == self.number)
                {
                    state.authenticated.remove(&holder);
                }
            }
            None => {
                state.unauthenticated.retain(|other| other.number != self.number);
                if !self.is_authenticated {
                    state.rejections.record(self.address, Instant::now());
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    fn is_closed(slot: &mut ConnectionSlot) -> bool {
        slot.closed.try_recv() == Err(oneshot::error::TryRecvError::Closed)
    }

    #[test]
    fn a_connection_flood_does_not_lock_out_members() {
        let slots = Arc::new(ConnectionSlots::default());
        let at = |last| IpAddr::V4(Ipv4Addr::new(10, 0, 0, last));
        let mut member = slots.acquire(at(1));
        assert!(member.promote(1, Channel::Append, true));
        let mut other = slots.acquire(at(2));
        let mut attackers: Vec<_> = (0..5_000).map(|_| slots.acquire(at(3))).collect();
        let open = attackers.iter_mut().filter_map(|slot| (!is_closed(slot)).then_some(())).count();
        assert_eq!(open, UNAUTHENTICATED_PER_ADDRESS_MAX);
        assert!(!is_closed(&mut attackers[4_999]), "the newest stays");
        assert!(!is_closed(&mut other), "another address is not affected");
        // Unauthenticated connections from many addresses.
        let flood: Vec<_> = (4..20).flat_map(|last| (0..100).map(move |_| at(last))).collect();
        let flood: Vec<_> = flood.into_iter().map(|address| slots.acquire(address)).collect();
        assert_eq!(slots.0.lock().unauthenticated.len(), UNAUTHENTICATED_MAX);
        assert!(!is_closed(&mut member), "authenticated connections stay open");
        let mut late = slots.acquire(at(1));
        assert!(late.promote(2, Channel::Append, true), "and a member still gets in");
        drop((attackers, flood, other));
        assert!(slots.0.lock().unauthenticated.is_empty());
    }

    #[test]
    fn a_new_connection_replaces_the_old_one_and_non_members_are_limited() {
        let slots = Arc::new(ConnectionSlots::default());
        let acquire = |id, is_member| {
            let mut slot = slots.acquire(IpAddr::V4(Ipv4Addr::LOCALHOST));
            slot.promote(id, Channel::Append, is_member).then_some(slot)
        };
        let Some(mut old) = acquire(1, true) else { panic!("a member gets a slot") };
        let Some(mut new) = acquire(1, true) else { panic!("a member gets a slot") };
        assert!(is_closed(&mut old) && !is_closed(&mut new));
        drop(old);
        assert!(!is_closed(&mut new), "the end of the old connection does not close the new one");
        let non_members: Vec<_> = (10..100).filter_map(|id| acquire(id, false)).collect();
        assert_eq!(non_members.len(), NON_MEMBERS_MAX);
        assert!(acquire(2, true).is_some());
    }
}
