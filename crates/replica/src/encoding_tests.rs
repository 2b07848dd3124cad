//! What a build writes for a cluster version must never change (`docs/architecture/versions.md`).

use bytes::Bytes;
use samyama_graph::{Draft, Effect};

use crate::entry::{BodyReader, Entry, EntryItem};
use crate::fuzz::{sample_entry, sample_snapshot};

/// The log of a database with every kind of effect and value. Each entry follows its length.
const RECORDED: &[u8] = include_bytes!("../../../tests/cluster/versions/fixtures/1.entries");

fn recorded_effects() -> Vec<Effect> {
    let (mut rest, mut effects) = (RECORDED, Vec::new());
    while !rest.is_empty() {
        let payload: Bytes = borsh::BorshDeserialize::deserialize(&mut rest).expect("a whole entry");
        let entry = Entry::parse(&payload).expect("a valid entry");
        let mut collect = |item| {
            if let EntryItem::Effect(_, effect) = item {
                effects.push(effect);
            }
        };
        BodyReader::new(&entry.header, false).feed(&entry.body, &mut collect).expect("a valid body");
    }
    effects
}

#[test]
fn entries_and_snapshots_of_the_first_version_are_unchanged() {
    let (effects, mut draft) = (recorded_effects(), Draft::default());
    let kinds: std::collections::HashSet<_> = effects.iter().map(std::mem::discriminant).collect();
    assert_eq!(kinds.len(), 13);
    effects.iter().for_each(|effect| draft.apply(effect).expect("it applied before"));
    let fingerprint = draft.fingerprint();
    // Their own checksums would make the CRC of the whole a constant.
    let digest = |bytes: Option<Vec<u8>>| {
        bytes
            .iter()
            .flatten()
            .fold(0_u64, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01B3))
    };
    let digests = [sample_entry(&effects), sample_snapshot(draft.freeze())].map(digest);
    assert_eq!(fingerprint, 277_719_310_159_168_411_492_325_919_045_851_939_542);
    assert_eq!(digests, [11_992_258_927_141_294_566, 5_462_770_177_967_700_824]);
}
