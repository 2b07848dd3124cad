//! One libFuzzer program for all parsers of untrusted input. `tools/fuzz_parsers.py` builds and runs it.
//!
//! `SAMYAMA_FUZZ_TARGET` names the parser. Its seed inputs are written into the directory `SAMYAMA_FUZZ_CORPUS` before
//! the fuzzer starts.
#![no_main]

mod log;
mod samples;

use std::sync::{Arc, LazyLock};

use samyama_bolt::client::RecordReader;
use samyama_bolt::message::Request;
use samyama_bolt::packstream::{Decoder, Interner, write_record};
use samyama_bolt::{Dialect, ProtocolLimits, Version};
use samyama_exec::fuzz as exec;
use samyama_graph::entity_records::NoEntities;
use samyama_session::forward::zones::BundledZones;

struct Target {
    name: &'static str,
    /// The stack on which the parser runs, in KiB. A node's threads have 2 MiB, and the fuzzer's inputs are short. So
    /// this is just enough for the depth that the parser allows, and a recursion without a limit overflows it.
    stack_kib: usize,
    run: fn(&[u8]),
    samples: fn() -> Vec<Vec<u8>>,
}

const fn target(
    name: &'static str,
    stack_kib: usize,
    run: fn(&[u8]),
    samples: fn() -> Vec<Vec<u8>>,
) -> Target {
    Target { name, stack_kib, run, samples }
}

static TARGETS: [Target; 11] = [
    target("search", 512, |bytes| samyama_procedures::fuzz_search_text(&text(bytes)), samples::search),
    target("regex", 1_024, |bytes| exec::regular_expression(&text(bytes)), samples::regex),
    target("date", 1_024, |bytes| exec::date_pattern(&text(bytes)), samples::date),
    target("json", 512, |bytes| exec::json(&text(bytes)), samples::json),
    target("csv", 64, exec::csv, samples::csv),
    target("packstream", 1_024, packstream, samples::packstream),
    target("peer", 128, samyama_raft::fuzz::peer_frames, samples::peer),
    target("log", 256, log::open, log::samples),
    target("entry", 256, samyama_replica::fuzz::entry, samples::entry),
    target("snapshot", 256, snapshot, samples::snapshot),
    target("seed", 256, |mut bytes| drop(samyama_graph::read_snapshot(&mut bytes)), samples::seed),
];

static CHOSEN: LazyLock<&Target> = LazyLock::new(|| {
    let name = std::env::var("SAMYAMA_FUZZ_TARGET").unwrap_or_default();
    TARGETS.iter().find(|target| target.name == name).expect("SAMYAMA_FUZZ_TARGET names a target")
});

libfuzzer_sys::fuzz_target!(init: prepare(), |bytes: &[u8]| {
    stacker::grow(CHOSEN.stack_kib << 10, || (CHOSEN.run)(bytes));
});

fn prepare() {
    // Without a stack of its own, the fuzzer's signal handler could not save the input that overflows the stack.
    let stack = vec![0_u8; 1 << 20].leak();
    let stack = libc::stack_t { ss_sp: stack.as_mut_ptr().cast(), ss_flags: 0, ss_size: stack.len() };
    // SAFETY: the memory is never freed, and nothing else refers to it. Zeros are a valid `sigaction`: the default.
    unsafe {
        assert_eq!(libc::sigaltstack(&stack, std::ptr::null_mut()), 0);
        // libFuzzer keeps this flag when it installs its handler.
        let action = libc::sigaction { sa_flags: libc::SA_ONSTACK, ..std::mem::zeroed() };
        assert_eq!(libc::sigaction(libc::SIGSEGV, &action, std::ptr::null_mut()), 0);
    }
    if let Ok(corpus) = std::env::var("SAMYAMA_FUZZ_CORPUS") {
        for (number, sample) in (CHOSEN.samples)().iter().enumerate() {
            std::fs::write(format!("{corpus}/sample-{number}"), sample).expect("the corpus can be written");
        }
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Decodes the bytes as a client request, and as a record from a peer, which is then re-encoded.
fn packstream(bytes: &[u8]) {
    for (version, from_member) in [(Version::new(4, 4), false), (Version::new(5, 8), true)] {
        let (limits, mut interner) = (ProtocolLimits::default(), Interner::new());
        let mut decoder = Decoder::new(bytes, limits.nesting_depth_max, &mut interner, &BundledZones);
        drop(Request::read(&mut decoder, version, from_member, &limits));
    }
    if let Ok(row) = RecordReader::new(Arc::new(BundledZones)).read(bytes, &mut Default::default()) {
        for dialect in [Dialect::new(Version::new(4, 4), false), Dialect::new(Version::new(5, 8), true)] {
            let _ = write_record(&mut Vec::new(), &row, dialect, &NoEntities, &mut Default::default());
        }
    }
}

/// Reads the bytes as the header of a snapshot file, and as its content.
fn snapshot(bytes: &[u8]) {
    samyama_raft::fuzz::snapshot_header(bytes);
    samyama_replica::fuzz::snapshot(bytes);
}
