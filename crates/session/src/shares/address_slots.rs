//! Limits unauthenticated connections by address.
//!
//! A new connection is never rejected, because it may be an administrator's. If there are too many, the
//! oldest connection of the address with the most is closed instead.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use samyama_base::fair_queue::network_of;
use tokio::sync::Notify;

use super::isolation::ClientClass;

/// How many evicted connections may still be open before the listener slows down.
const CLOSING_MAX: usize = 64;

#[derive(Default)]
pub struct AddressSlots(Mutex<SlotsByAddress>);

#[derive(Default)]
struct SlotsByAddress {
    arrivals: u64,
    count: u64,
    /// The connections of each address, in arrival order. No entry is empty.
    open: HashMap<Option<IpAddr>, BTreeMap<u64, Arc<Notify>>>,
    /// Evicted connections that may still be open.
    closing: Vec<Weak<Notify>>,
}

impl SlotsByAddress {
    /// Returns whether another connection was evicted.
    fn insert(&mut self, address: Option<IpAddr>, number: u64, closing: &Arc<Notify>, capacity: u64) -> bool {
        let is_full = self.count >= capacity;
        if is_full && let Some(evicted) = self.evict() {
            evicted.notify_one();
            self.closing.retain(|connection| connection.strong_count() > 0);
            self.closing.push(Arc::downgrade(&evicted));
        }
        self.count += 1;
        self.open.entry(address).or_default().insert(number, Arc::clone(closing));
        is_full
    }

    fn remove(&mut self, address: Option<IpAddr>, number: u64) -> Option<Arc<Notify>> {
        let address_slots = self.open.get_mut(&address)?;
        let closing = address_slots.remove(&number)?;
        if address_slots.is_empty() {
            self.open.remove(&address);
        }
        self.count -= 1;
        Some(closing)
    }

    fn evict(&mut self) -> Option<Arc<Notify>> {
        let oldest = self
            .open
            .iter()
            .filter_map(|(address, all)| Some((Reverse(all.len()), *all.keys().next()?, *address)));
        let (_, number, address) = oldest.min()?;
        self.remove(address, number)
    }
}

/// A connection slot, released on drop.
pub struct AddressSlot {
    slots: Arc<AddressSlots>,
    address: Option<IpAddr>,
    number: u64,
    closing: Arc<Notify>,
    /// Whether another connection was closed for this one.
    pub(super) has_evicted: bool,
}

impl AddressSlots {
    /// Assigns a slot to a new connection, evicting another if `capacity` is reached.
    pub fn admit(self: &Arc<Self>, peer: Option<SocketAddr>, capacity: u64) -> AddressSlot {
        let mut state = self.0.lock();
        state.arrivals += 1;
        let (address, number, closing) = (network_of(peer), state.arrivals, Arc::new(Notify::new()));
        let has_evicted = state.insert(address, number, &closing, capacity);
        AddressSlot { slots: Arc::clone(self), address, number, closing, has_evicted }
    }
}

impl AddressSlot {
    /// Returns the client's scheduling class before login.
    pub fn class(&self) -> ClientClass {
        ClientClass::Anonymous(self.address)
    }

    /// Runs `serving` until it ends. Returns None if the connection has to be closed first.
    pub async fn unless_closed<T>(&self, serving: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.closing.notified() => None,
            result = serving => Some(result),
        }
    }

    /// Lets evicted connections close before more are accepted.
    /// Yielding for each would overflow the listen backlog.
    pub async fn pace_listener(&self) {
        if self.has_evicted && self.slots.0.lock().closing.len() > CLOSING_MAX {
            tokio::task::yield_now().await;
        }
    }

    pub(crate) fn close(&self) {
        self.closing.notify_one();
    }

    /// Reacquires a slot after [`AddressSlot::release`].
    pub fn reacquire(&self, capacity: u64) {
        self.slots.0.lock().insert(self.address, self.number, &self.closing, capacity);
    }

    /// Releases the slot while the connection stays open.
    pub fn release(&self) {
        self.slots.0.lock().remove(self.address, self.number);
    }
}

impl Drop for AddressSlot {
    fn drop(&mut self) {
        self.release();
    }
}
