//! Finds the time on which a majority of the members agrees.
//!
//! A clock is represented by its *epoch*: its reading when the local monotonic clock was zero.

use samyama_base::clock::SKEW_MAX;

/// Returns the first epoch that a majority of `members` agrees with. The local one should come first.
pub(super) fn majority_epoch(epochs_us: &[i64], members: usize) -> Option<i64> {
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
    fn only_a_majority_sets_the_time() {
        const HOUR_US: i64 = 3_600_000_000;
        assert_eq!(majority_epoch(&[7, 9, HOUR_US], 3), Some(7));
        assert_eq!(majority_epoch(&[-HOUR_US, 9, 7], 3), Some(9));
        assert_eq!(majority_epoch(&[HOUR_US, 9], 3), None);
        assert_eq!(majority_epoch(&[HOUR_US, HOUR_US, 9], 5), None);
    }
}
