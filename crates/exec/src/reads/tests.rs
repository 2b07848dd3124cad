use std::collections::BTreeSet;

use proptest::collection::vec;
use proptest::prelude::*;

use super::IdBitmap;

fn bitmap(ids: &[u64], words_max: usize) -> IdBitmap {
    let mut bitmap = IdBitmap::default();
    ids.iter().for_each(|id| bitmap.insert(*id, words_max));
    bitmap
}

fn ids() -> impl Strategy<Value = Vec<u64>> {
    vec(prop_oneof![0..300_u64, 0..100_000_u64, any::<u64>()], 0..60)
}

proptest! {
    #[test]
    fn a_bitmap_is_exact_within_its_limit(one in ids(), other in ids()) {
        let (set, listed) = (bitmap(&one, 60), BTreeSet::from_iter(&one));
        prop_assert!(other.iter().all(|id| set.contains(*id) == listed.contains(id)));
        let common = other.iter().copied().filter(|id| listed.contains(id)).min();
        prop_assert_eq!(set.first_common(&bitmap(&other, 60)), common);
    }

    #[test]
    fn a_coarse_bitmap_loses_no_id(one in ids(), other in ids(), limits in (1..40_usize, 1..40_usize)) {
        let (mut set, more) = (bitmap(&one, limits.0), bitmap(&other, limits.1));
        prop_assert!(set.first_common(&more).is_some() || !one.iter().any(|id| other.contains(id)));
        set.extend(&more, limits.0);
        prop_assert!(one.iter().chain(&other).all(|id| set.contains(*id)));
    }
}

#[test]
fn a_full_bitmap_stays_small_and_excludes_distant_ids() {
    let set = bitmap(&Vec::from_iter(0..1_000_000), 100);
    assert!(set.memory_bytes() < 5_000 && !set.contains(1_001_000));
}
