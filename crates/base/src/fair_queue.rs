//! Divides CPU time between the addresses of unauthenticated peers, however many connections each has.
//!
//! This is stochastic fairness queuing (McKenney, INFOCOM 1990), with short polls in place of packets.

use std::future::poll_fn;
use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::task::{Context, Poll, ready};

use tokio::sync::Semaphore;
use tokio::task::{coop, yield_now};

const QUEUES: usize = 256;
/// How many tasks of one address may be runnable concurrently.
const RUNNABLE_MAX: usize = 4;
/// A poll is denied this much of Tokio's budget of 128 reads and writes. A test checks what remains.
const BUDGET_WITHHELD: usize = 124;

#[derive(Debug)]
pub struct FairQueue {
    hasher: RandomState,
    queues: Box<[Semaphore]>,
}

impl Default for FairQueue {
    fn default() -> Self {
        Self {
            hasher: RandomState::new(),
            queues: (0..QUEUES).map(|_| Semaphore::new(RUNNABLE_MAX)).collect(),
        }
    }
}

impl FairQueue {
    /// Acquires a permit for this network (see [`network_of`]), and polls once.
    pub async fn poll<T>(
        &self,
        network: Option<IpAddr>,
        mut poll: impl FnMut(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        let _permit = self.queues[self.hasher.hash_one(network) as usize % QUEUES].acquire().await;
        // Yield, so that other runnable tasks of this address see the permit taken.
        yield_now().await;
        poll_fn(|cx| {
            for _ in 0..BUDGET_WITHHELD {
                ready!(coop::poll_proceed(cx)).made_progress();
            }
            Poll::Ready(poll(cx))
        })
        .await
    }

    /// Runs a future under fair queuing. It holds no permit while waiting for its peer.
    pub async fn run<T>(&self, network: Option<IpAddr>, future: impl Future<Output = T>) -> T {
        let mut future = pin!(future);
        loop {
            if let Poll::Ready(output) = self.poll(network, |cx| future.as_mut().poll(cx)).await {
                return output;
            }
            woken().await;
        }
    }
}

/// Suspends the task until something that it has polled wakes it.
pub async fn woken() {
    let mut next = Poll::Pending;
    poll_fn(|_| std::mem::replace(&mut next, Poll::Ready(()))).await
}

/// Returns the address, or for IPv6 the network that belongs to one customer.
pub fn network_of(address: Option<SocketAddr>) -> Option<IpAddr> {
    Some(match address?.ip().to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        address => address,
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[tokio::test]
    async fn a_flooding_address_does_not_starve_others() {
        const FLOOD_TASKS: usize = 1_000;
        let (queue, operations) = (Arc::new(FairQueue::default()), Arc::new(AtomicUsize::new(0)));
        for _ in 0..FLOOD_TASKS {
            let (queue, operations) = (Arc::clone(&queue), Arc::clone(&operations));
            let flood = async move {
                loop {
                    coop::consume_budget().await;
                    operations.fetch_add(1, Ordering::Relaxed);
                }
            };
            tokio::spawn(async move { queue.run::<()>(None, flood).await });
        }
        let measure = async move {
            let overtaken_by = async |network| {
                let before = operations.load(Ordering::Relaxed);
                queue.run(network, async { operations.load(Ordering::Relaxed) - before }).await
            };
            assert!((FLOOD_TASKS..5 * FLOOD_TASKS).contains(&overtaken_by(None).await));
            // An address can share the flooding address's queue by chance.
            let mut fewest = usize::MAX;
            for host in 0..8 {
                fewest = fewest.min(overtaken_by(Some([10, 0, 0, host].into())).await);
            }
            assert!(fewest <= 8 * RUNNABLE_MAX, "{fewest}");
        };
        tokio::spawn(measure).await.unwrap();
    }

    #[tokio::test]
    async fn idle_peers_hold_no_permit() {
        let queue = Arc::new(FairQueue::default());
        for queue in vec![Arc::clone(&queue); 2 * RUNNABLE_MAX] {
            tokio::spawn(async move { queue.run(None, std::future::pending::<()>()).await });
        }
        let served = tokio::spawn(async move { queue.run(None, yield_now()).await });
        tokio::time::timeout(std::time::Duration::from_secs(60), served).await.unwrap().unwrap();
    }
}
