//! Finds the time on which a majority of the members agrees.
//!
//! A clock is represented by its *epoch*: its reading when the local monotonic clock was zero.

use std::time::Duration;

use samyama_base::clock::{Epochs, SKEW_MAX};

use super::corrections::Corrections;

/// How long the time is in doubt after a majority of the clocks has stepped.
const DOUBT: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) struct ClockState {
    /// The last epoch on which a majority of several members agreed. It stays in force while there is none.
    pub agreed_us: Option<i64>,
    /// The majority's epoch before a possible step, and when the majority last agreed with it.
    steady: Option<(i64, Duration)>,
    has_peers: bool,
    pub corrections: Corrections,
}

impl ClockState {
    /// Makes the next epoch count as the first one instead of a step.
    pub fn restart(&mut self) {
        self.steady = None;
        self.corrections.restart();
    }

    /// `epochs_us` are the known clocks, the local one first.
    pub fn compare(&mut self, epochs_us: &[i64], members: usize, now: Duration) -> Epochs {
        // A node that waits to be added is its own majority. Joining is not a step of the cluster's time.
        if !std::mem::replace(&mut self.has_peers, members > 1) && self.has_peers {
            self.restart();
        }
        let majority_us = majority_epoch(epochs_us, members);
        if majority_us.is_some() {
            // Unlike the majority's epoch, the median does not jump when one clock drifts away.
            let current_us = *epochs_us.to_vec().select_nth_unstable(epochs_us.len() / 2).1;
            self.steady.take_if(|(epoch_us, at)| agree(*epoch_us, current_us) || now - *at > DOUBT);
            self.steady.get_or_insert((current_us, now));
            self.corrections.observe(current_us, now.as_micros() as u64);
        }
        self.agreed_us = majority_us.or(self.agreed_us).filter(|_| members > 1);
        match majority_us.or(self.agreed_us) {
            Some(_) => {
                Epochs { trusted_us: self.agreed_us, rival_us: self.steady.map(|(epoch_us, _)| epoch_us) }
            }
            // Commit times never decrease, so one that is too early does less harm.
            None => Epochs {
                trusted_us: epochs_us.iter().min().copied(),
                rival_us: epochs_us.iter().max().copied(),
            },
        }
    }
}

/// Returns the first epoch that a majority of `members` agrees with. The local one should come first.
fn majority_epoch(epochs_us: &[i64], members: usize) -> Option<i64> {
    let supporters = |epoch_us: i64| epochs_us.iter().filter(|other_us| agree(epoch_us, **other_us)).count();
    epochs_us.iter().copied().find(|epoch_us| 2 * supporters(*epoch_us) > members)
}

pub(super) fn agree(first_us: i64, second_us: i64) -> bool {
    u128::from(first_us.abs_diff(second_us)) <= SKEW_MAX.as_micros()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_of_all_clocks_is_accepted_after_a_while() {
        for members in [1, 3] {
            let mut clocks = ClockState::default();
            let rivals = [(0, 0), (9, 1), (1 << 30, 2), (1 << 30, 602)].map(|(epoch_us, now_s)| {
                clocks.compare(&vec![epoch_us; members], members, Duration::from_secs(now_s)).rival_us
            });
            assert_eq!(rivals, [0, 9, 9, 1 << 30].map(Some));
        }
    }

    #[test]
    fn the_clock_of_a_joining_node_is_no_rival() {
        let mut clocks = ClockState::default();
        clocks.compare(&[1 << 30], 1, Duration::ZERO);
        assert_eq!(clocks.compare(&[1 << 30, 7, 7], 3, Duration::ZERO).rival_us, Some(7));
    }

    #[test]
    fn one_drifting_clock_is_no_step() {
        let mut clocks = ClockState::default();
        for local_us in [0, 400_000, 700_000, 900_000] {
            let Epochs { trusted_us, rival_us } = clocks.compare(&[local_us, 0, 300_000], 3, Duration::ZERO);
            assert_eq!(
                trusted_us.zip(rival_us).map(|(trusted_us, rival_us)| agree(trusted_us, rival_us)),
                Some(true)
            );
        }
    }

    #[test]
    fn only_a_majority_sets_the_time() {
        const HOUR_US: i64 = 3_600_000_000;
        assert_eq!(majority_epoch(&[7, 9, HOUR_US], 3), Some(7));
        assert_eq!(majority_epoch(&[-HOUR_US, 9, 7], 3), Some(9));
        assert_eq!(majority_epoch(&[HOUR_US, 9], 3), None);
        assert_eq!(majority_epoch(&[HOUR_US, HOUR_US, 9], 5), None);
    }
}
