//! Tests of history limits and lookups. The simulation verifies the contents.

use samyama_graph::{Draft, Effect, NodeId};
use samyama_raft::Leadership;

use super::changes::CaptureMode;
use super::record::{Description, Origin};
use super::{History, log_file};
use crate::entry::{Entry, EntryBuilder, EntryRecords, WriterEpoch};

/// Returns a history of transactions that create one node each. Number n is committed at the time 10 n.
fn build_history(count: u64, bytes_max: usize) -> History {
    let (mut history, mut draft) = (History::default(), Draft::default());
    history.set_bytes_max(bytes_max);
    draft.enable_undo_log(usize::MAX, samyama_graph::encode_effect);
    for number in 1..=count {
        let effects = [Effect::CreateNode { id: NodeId(number), labels: Vec::new(), properties: Vec::new() }];
        draft.apply(&effects[0]).expect("the id is new");
        let mut builder =
            EntryBuilder::new(WriterEpoch { leader: Leadership { term: 1, node: 1 }, opened_at: 0 }, number);
        let mode = if number <= 5 { CaptureMode::Off } else { CaptureMode::Full };
        let description = Description {
            draft: &draft,
            commit_us: 10 * number,
            origin: &Origin::default(),
            mode,
            changes_bytes_max: 1 << 20,
        };
        builder.push(&effects, None, &description).expect("within the size limit");
        draft.finish_transaction(number);
        let (header, payloads) = builder.finish();
        let body = Entry::parse(&payloads[0]).expect("valid encoding").body;
        // The parts of an entry may be split at any byte.
        let split = number as usize % body.len();
        let records =
            EntryRecords::from_parts(&header, &[body.slice(..split), body.slice(split..)], usize::MAX)
                .expect("valid encoding");
        history.append(records.bytes, records.last, records.last_uncaptured);
    }
    history
}

#[test]
fn transactions_are_found_by_number_and_time() {
    let mut history = build_history(1_000, usize::MAX);
    assert!(history.sealed.len() > 2 && !history.tail.is_empty());
    assert_eq!(history.feed_base(), 5);
    for first in [1, 2, 300, 999, 1_000, 1_001] {
        history.drop_before(10 * first);
        for number in 0..=1_001 {
            let expected = (first - 1..=1_000).contains(&number).then_some((number, 10 * number));
            assert_eq!(history.position(number).map(|at| (at.number, at.commit_us)), expected);
            let by_time =
                [10 * number, 10 * number + 9].map(|time| history.position_at(time).map(|at| at.number));
            assert_eq!(by_time, [(number + 1 >= first).then_some(number.min(1_000)); 2]);
            assert_eq!(history.segments_after(number, 1).is_some(), number + 1 >= first);
        }
    }
    assert_eq!((history.bytes(), history.feed_base()), (0, 1_000));
}

#[test]
fn history_respects_its_limit_and_round_trips() {
    let (history, mut bytes) = (build_history(2_000, 50_000), Vec::new());
    assert!((30_000..=50_000).contains(&history.bytes()) && history.base().number > 0);
    history.write(&mut bytes).expect("writing to a Vec cannot fail");
    let read = History::read(&mut &bytes[..], usize::MAX).expect("valid encoding");
    assert_eq!((read.base(), read.last(), read.bytes()), (history.base(), history.last(), history.bytes()));
    assert_eq!(build_history(10, 0).base().number, 10);
}

#[test]
fn corrupt_log_files_are_detected() {
    let (history, mut encoded) = (build_history(8, usize::MAX), Vec::new());
    log_file::write(&history.segments_after(4, usize::MAX).expect("nothing was evicted"), &mut encoded)
        .expect("writing to a Vec cannot fail");
    assert_eq!(log_file::read(&encoded).expect("valid encoding")[0].records().count(), 4);
    assert!(log_file::read(&encoded.repeat(2)).is_err(), "the second log file does not follow the first");
    for bit in 0..encoded.len() * 8 {
        let mut corrupt = encoded.clone();
        corrupt[bit / 8] ^= 1 << (bit % 8);
        assert!(
            log_file::read(&corrupt).is_err() && log_file::read(&encoded[..bit / 8]).is_err(),
            "bit {bit}"
        );
    }
}
