//! Tests every kind of corruption of an on-disk log. The log must open with its old content, or be rejected
//! with file and offset. A torn tail must be truncated and reported. The log must never open with other
//! content, lose entries silently, or panic.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;

use bytes::Bytes;

use super::*;
use crate::Leadership;
use crate::disk::memory_fs::{Image, MemoryFs};
use crate::disk::sync_marker;

const OWNER: [u8; 24] = [7; 24];
const BLOCK: usize = 512;

#[derive(Debug, PartialEq)]
struct Content {
    entries: Vec<LogEntry>,
    purged: Option<LogId>,
    vote: Option<Vote>,
}

fn options(segment_bytes: u64) -> LogOptions {
    LogOptions { segment_bytes, is_elastic: false, sync: true, memory_bytes_max: usize::MAX }
}

/// Opens the log without its sync marker, which may lag behind.
fn read(mut image: Image, segment_bytes: u64) -> Result<(Content, Option<Repair>), CorruptionError> {
    image.remove("log", sync_marker::NAME);
    let (log, _, repair) = Log::open(MemoryFs::from_image(image).disk("log"), OWNER, options(segment_bytes))?;
    let entries = log.read(0..u64::MAX, usize::MAX).unwrap();
    Ok((Content { entries, purged: log.bounds().0, vote: log.vote() }, repair))
}

/// Creates a log with votes, entries of many sizes (some of zeros), a truncation, a purge and a commit mark.
fn create_log(owner: [u8; 24], segment_bytes: u64, entries: u64) -> (MemoryFs, Log, WriterLoop) {
    let memory_fs = MemoryFs::default();
    let (log, mut writer, _) = Log::open(memory_fs.disk("log"), owner, options(segment_bytes)).unwrap();
    let leader = Leadership { term: 1, node: 2 };
    let noop = || FlushCallback::new(|_| {});
    log.save_vote(Vote { leader, committed: true }, noop()).unwrap();
    for number in 0..entries {
        let index = log.bounds().1.map_or(0, |last| last.index + 1);
        // These lengths make records end at many offsets in a block. Blank entries end in zeros.
        let len = [0, 1, 40, 480, 900, 7, 1_100, 61][number as usize % 8];
        let payload = Bytes::from(vec![(number % 3) as u8; len]);
        let kind = if len == 0 { EntryKind::Blank } else { EntryKind::Normal };
        log.append(vec![LogEntry { id: LogId { leader, index }, kind, payload }], noop()).unwrap();
        if number == entries / 3 {
            log.truncate_after(log.id_at(index - 1)).unwrap();
        }
        if number == entries / 2 {
            log.purge(log.id_at(index / 2).unwrap()).unwrap();
            log.save_committed(log.id_at(index).unwrap());
        }
        // Every third entry is not flushed immediately, and so shares a batch with the next.
        if number % 3 != 0 {
            while writer.step() == WriteProgress::Wrote {}
        }
    }
    while writer.step() == WriteProgress::Wrote {}
    (memory_fs, log, writer)
}

fn segments(image: &Image) -> Vec<String> {
    image.names().into_iter().map(|(_, name)| name).filter(|name| name.ends_with(".wal")).collect()
}

/// Opens the log and returns whether it was rejected. Panics if the log opens with other content than before.
fn assert_rejected_or_same(image: Image, segment_bytes: u64, before: &Content, case: &str) -> bool {
    match read(image, segment_bytes) {
        Err(CorruptionError::Corrupt { file, message: reason, .. }) => {
            assert!(file.starts_with("log/") && !reason.is_empty(), "{case}: {file}: {reason}");
            true
        }
        Err(other) => panic!("{case}: {other}"),
        Ok((content, _)) => {
            assert!(content == *before, "{case}: the log opens with different content");
            false
        }
    }
}

#[test]
fn every_flipped_bit_is_rejected_or_harmless() {
    let (memory_fs, ..) = create_log(OWNER, 4096, 24);
    let image = memory_fs.live();
    let (before, repair) = read(image.clone(), 4096).unwrap();
    assert!(repair.is_none() && before.entries.len() > 5 && before.purged.is_some());
    let (mut flips, mut rejected) = (0, 0);
    for name in segments(&image) {
        for bit in 0..image.content("log", &name).unwrap().len() * 8 {
            let mut image = image.clone();
            image.content_mut("log", &name)[bit / 8] ^= 1 << (bit % 8);
            let case = format!("{name}, byte {}, bit {}", bit / 8, bit % 8);
            rejected += usize::from(assert_rejected_or_same(image, 4096, &before, &case));
            flips += 1;
        }
    }
    println!("{flips} flipped bits, {rejected} rejected");
    assert!(flips > 90_000 && rejected > 50_000, "{flips} flips, {rejected} rejected");
}

#[test]
fn a_thousand_flipped_bits_of_a_larger_log_are_rejected_or_harmless() {
    let (memory_fs, ..) = create_log(OWNER, 128 << 10, 2_000);
    let image = memory_fs.live();
    let (before, _) = read(image.clone(), 128 << 10).unwrap();
    let names = segments(&image);
    assert!(names.len() > 3, "{names:?}");
    let mut random = 1_u64;
    for _ in 0..1_000 {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        let name = &names[(random >> 50) as usize % names.len()];
        let mut image = image.clone();
        let content = image.content_mut("log", name);
        let at = (random >> 20) as usize % content.len();
        content[at] ^= 1 << (random >> 61);
        assert_rejected_or_same(image, 128 << 10, &before, &format!("{name}, byte {at}"));
    }
}

#[test]
fn a_tail_torn_at_any_byte_is_truncated_and_reported() {
    let (memory_fs, ..) = create_log(OWNER, 64 << 10, 60);
    let image = memory_fs.live();
    let name = segments(&image).pop().unwrap();
    let original = image.content("log", &name).unwrap().clone();
    let end = original.iter().rposition(|byte| *byte != 0).unwrap() + 1;
    let (before, _) = read(image.clone(), 64 << 10).unwrap();
    let mut boundaries = BTreeMap::new();
    for at in end - 4096..=end {
        // Either the file ends at this byte, or only zeros follow.
        for is_truncated in [true, false] {
            let mut image = image.clone();
            let content = image.content_mut("log", &name);
            if is_truncated {
                content.truncate(at)
            } else {
                content[at..].fill(0)
            }
            let (content, repair) =
                read(image, 64 << 10).unwrap_or_else(|error| panic!("torn at {at}: {error}"));
            assert!(before.entries.starts_with(&content.entries), "torn at {at}: other entries");
            assert_eq!(content.vote, before.vote, "torn at {at}");
            // Missing data is reported, unless the tear is exactly between two records.
            if let Some(repair) = &repair {
                assert!(repair.file == format!("log/{name}") && repair.offset <= at as u64, "{repair:?}");
            } else {
                boundaries.insert(at, content.entries.len());
            }
        }
    }
    assert_eq!(boundaries.get(&end), Some(&before.entries.len()), "an intact log is not truncated");
    assert!(boundaries.len() > 5 && boundaries.keys().all(|at| at % 8 == 0), "{boundaries:?}");
}

#[test]
fn a_tail_that_was_synced_cannot_be_lost_unnoticed() {
    let (memory_fs, ..) = create_log(OWNER, 4096, 40);
    let image = memory_fs.live();
    let name = segments(&image).pop().unwrap();
    let end = memory_fs.last_write().end();
    let is_rejected = |change: &dyn Fn(&mut Image)| {
        let mut image = image.clone();
        change(&mut image);
        let opened = Log::open(MemoryFs::from_image(image).disk("log"), OWNER, options(4096));
        opened.is_err_and(|error| error.to_string().contains("records were synced"))
    };
    assert!(!is_rejected(&|_| ()));
    assert!(is_rejected(&|image| image.remove("log", &name)));
    for at in BLOCK..end {
        assert!(is_rejected(&|image| image.content_mut("log", &name)[at..].fill(0)), "zeros from {at}");
        assert!(is_rejected(&|image| image.content_mut("log", &name).truncate(at)), "truncated at {at}");
    }
}

#[test]
fn a_lost_block_before_the_last_batch_is_rejected() {
    for block in [BLOCK, 4096] {
        let (memory_fs, ..) = create_log(OWNER, 16 << 10, 80);
        let image = memory_fs.live();
        let (before, _) = read(image.clone(), 16 << 10).unwrap();
        let last_batch = memory_fs.last_write();
        let (mut tried, mut rejected) = (0, 0);
        for name in segments(&image) {
            let len = image.content("log", &name).unwrap().len();
            for start in (0..len).step_by(block) {
                let mut image = image.clone();
                let end = (start + block).min(len);
                let content = image.content_mut("log", &name);
                if content[start..end].iter().all(|byte| *byte == 0) || last_batch.overlaps(&name, start..end)
                {
                    continue;
                }
                content[start..end].fill(0);
                tried += 1;
                let case = format!("{name}: {block} bytes at {start} lost");
                rejected += usize::from(assert_rejected_or_same(image, 16 << 10, &before, &case));
            }
        }
        assert!(tried > 5 && rejected == tried, "{tried} lost, {rejected} rejected");
    }
}

#[test]
fn a_stale_block_is_rejected() {
    // The log grows after `earlier` was taken. Then blocks of the earlier files are put into the later ones.
    let (memory_fs, log, mut writer) = create_log(OWNER, 64 << 10, 40);
    let earlier = memory_fs.live();
    let leader = Leadership { term: 1, node: 2 };
    for number in 0..20_u8 {
        let id = LogId { leader, index: log.bounds().1.unwrap().index + 1 };
        let payload = Bytes::from(vec![number + 1; 200]);
        log.append(vec![LogEntry { id, kind: EntryKind::Normal, payload }], FlushCallback::new(|_| {}))
            .unwrap();
        while writer.step() == WriteProgress::Wrote {}
    }
    let image = memory_fs.live();
    let (before, _) = read(image.clone(), 64 << 10).unwrap();
    let last_batch = memory_fs.last_write();
    let mut tried = 0;
    for name in segments(&image) {
        let Some(old) = earlier.content("log", &name) else { continue };
        for start in (0..old.len()).step_by(BLOCK) {
            let block = start..(start + BLOCK).min(old.len());
            let mut image = image.clone();
            let content = image.content_mut("log", &name);
            if content[block.clone()] == old[block.clone()] || last_batch.overlaps(&name, block.clone()) {
                continue;
            }
            content[block.clone()].copy_from_slice(&old[block]);
            tried += 1;
            assert!(
                assert_rejected_or_same(
                    image,
                    64 << 10,
                    &before,
                    &format!("{name}: an older block at {start}")
                ),
                "{name}: an older block at {start} made no difference"
            );
        }
    }
    assert!(tried >= 4, "only {tried} blocks had changed");
}

#[test]
fn swapped_and_duplicated_records_are_rejected() {
    let (memory_fs, log, mut writer) = create_log(OWNER, 64 << 10, 6);
    let leader = Leadership { term: 1, node: 2 };
    let start = memory_fs.last_write().end();
    for number in 0..6_u8 {
        let id = LogId { leader, index: log.bounds().1.unwrap().index + 1 };
        let payload = Bytes::from(vec![number; 100]);
        log.append(vec![LogEntry { id, kind: EntryKind::Normal, payload }], FlushCallback::new(|_| {}))
            .unwrap();
        while writer.step() == WriteProgress::Wrote {}
    }
    let image = memory_fs.live();
    let name = segments(&image).pop().unwrap();
    let (before, _) = read(image.clone(), 64 << 10).unwrap();
    let extent = (memory_fs.last_write().end() - start) / 6;
    for (from, to) in [(0, 1), (0, 5), (2, 3), (4, 5), (5, 4)] {
        let record_range = |number: usize| start + number * extent..start + (number + 1) * extent;
        let mut swapped = image.clone();
        let content = swapped.content_mut("log", &name);
        let (first, second) = (content[record_range(from)].to_vec(), content[record_range(to)].to_vec());
        content[record_range(from)].copy_from_slice(&second);
        content[record_range(to)].copy_from_slice(&first);
        assert!(assert_rejected_or_same(swapped, 64 << 10, &before, &format!("{from} and {to} swapped")));
        let mut repeated = image.clone();
        repeated.content_mut("log", &name)[record_range(to)].copy_from_slice(&first);
        assert!(assert_rejected_or_same(
            repeated,
            64 << 10,
            &before,
            &format!("{from} in the place of {to}")
        ));
    }
}

#[test]
fn missing_segments_are_rejected() {
    // Nothing in this log is purged, so its first segment is needed.
    let memory_fs = MemoryFs::default();
    let (log, mut writer, _) = Log::open(memory_fs.disk("log"), OWNER, options(4096)).unwrap();
    for index in 5..40 {
        let id = LogId { leader: Leadership { term: 0, node: 0 }, index };
        let payload = Bytes::from(vec![1; 400]);
        let entry = LogEntry { id, kind: EntryKind::Normal, payload };
        log.append(vec![entry], FlushCallback::new(|_| {})).unwrap();
        while writer.step() == WriteProgress::Wrote {}
    }
    let mut image = memory_fs.live();
    image.remove("log", "0000000000000000.wal");
    let error = read(image, 4096).unwrap_err().to_string();
    assert!(error.contains("the segments before it are missing"), "{error}");

    let (memory_fs, ..) = create_log(OWNER, 4096, 40);
    let image = memory_fs.live();
    let names = segments(&image);
    assert!(names.len() >= 4, "{names:?}");
    let (before, _) = read(image.clone(), 4096).unwrap();
    for name in &names[..names.len() - 1] {
        let mut image = image.clone();
        image.remove("log", name);
        assert!(assert_rejected_or_same(image, 4096, &before, &format!("{name} removed")));
    }
}

#[test]
fn segments_and_records_of_another_node_are_rejected() {
    let other = [8; 24];
    let ((memory_fs, ..), (foreign, ..)) = (create_log(OWNER, 4096, 40), create_log(other, 4096, 40));
    let (image, foreign) = (memory_fs.live(), foreign.live());
    let (before, _) = read(image.clone(), 4096).unwrap();
    let names = segments(&image);
    assert_eq!(names, segments(&foreign), "the two logs have the same shape");
    for name in &names {
        let foreign_bytes = foreign.content("log", name).unwrap();
        let mut with_segment = image.clone();
        with_segment.put("log", name, foreign_bytes.clone());
        let error = read(with_segment, 4096).unwrap_err().to_string();
        assert!(error.contains(name.as_str()) && error.contains("another cluster or node"), "{error}");
        // The records have the same offsets and sequence numbers, but belong to another node.
        let mut with_records = image.clone();
        with_records.content_mut("log", name)[BLOCK..].copy_from_slice(&foreign_bytes[BLOCK..]);
        assert!(assert_rejected_or_same(with_records, 4096, &before, &format!("{name}: foreign records")));
    }
    // A segment under the name of another segment.
    let mut renamed = image.clone();
    renamed.put("log", &names[1], image.content("log", &names[2]).unwrap().clone());
    let error = read(renamed, 4096).unwrap_err().to_string();
    assert!(error.contains("it was renamed"), "{error}");
}

#[test]
fn a_newer_log_version_is_reported() {
    let (memory_fs, ..) = create_log(OWNER, 4096, 10);
    let mut image = memory_fs.live();
    let name = segments(&image).pop().unwrap();
    let content = image.content_mut("log", &name);
    content[8] = 9;
    let crc = crc32c::crc32c(&content[..508]);
    content[508..512].copy_from_slice(&crc.to_le_bytes());
    let error = read(image, 4096).unwrap_err().to_string();
    assert!(error.contains("format version 9; this program reads 1"), "{error}");
}
