//! Encodes workload requests: each is a RUN with its own parameters, followed by a PULL of all records.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use samyama_api::TransactionOptions;
use samyama_graph::{Map, Value};

use super::spec::{Generator, Spec};
use crate::chunk::{begin_message, end_message};
use crate::message::{Summary, tag, write_options};
use crate::packstream::Encoder;
use crate::version::{Dialect, Version};

const VERSION: Version = Version::new(5, 8);

/// The request generator, shared by all connections.
pub(super) struct Requests {
    /// The RUN message up to its parameters, without the chunk header.
    prefix: Vec<u8>,
    parameters: Vec<Parameter>,
    /// The transaction options that end the RUN message, one entry per database.
    suffixes: Vec<Vec<u8>>,
    /// A complete PULL message.
    pull: Vec<u8>,
    seed: u64,
    /// The remaining request budget, or None if unlimited.
    remaining: Option<AtomicU64>,
}

struct Parameter {
    /// The encoded name.
    key: Vec<u8>,
    source: ValueSource,
}

enum ValueSource {
    Sequence(AtomicI64),
    Random {
        from: i64,
        span: u64,
    },
    /// A value in its encoded form.
    Constant(Vec<u8>),
}

impl Requests {
    pub fn new(spec: &Spec) -> Result<Self, String> {
        let mut prefix = Vec::new();
        let mut encoder = Encoder::new(&mut prefix);
        encoder.structure(tag::RUN, 3);
        encoder.string(&spec.statement);
        encoder.dictionary(spec.parameters.len());
        let parameters = spec.parameters.iter().map(|(name, generator)| Parameter {
            key: encoded(|encoder| encoder.string(name)),
            source: ValueSource::new(generator),
        });
        let parameters = parameters.collect();
        let mut options = TransactionOptions { read_only: spec.read_only, ..TransactionOptions::default() };
        if let Some(level) = &spec.read_level {
            let level = Value::from(level.as_str());
            options.metadata = Arc::new(Map::from([("samyama.read", level)]));
        }
        let (mut suffixes, mut pull) = (Vec::new(), Vec::new());
        let dialect = Dialect::new(VERSION, false);
        for number in 0..spec.databases.len().max(1) {
            options.database = spec.databases.get(number).map(|name| name.as_str().into());
            let mut tail = Vec::new();
            write_options(&mut tail, &options, VERSION, dialect).map_err(|error| error.to_string())?;
            suffixes.push(tail);
        }
        let mut all = Summary::begin(&mut pull, tag::PULL, dialect);
        all.key("n").integer(-1);
        all.end();
        Ok(Self {
            prefix,
            parameters,
            suffixes,
            pull,
            seed: spec.seed,
            remaining: spec.requests_max.map(AtomicU64::new),
        })
    }

    /// Takes one request from the budget. Returns false if it is exhausted.
    pub fn take(&self) -> bool {
        let decrement = |remaining: u64| remaining.checked_sub(1);
        self.remaining.as_ref().is_none_or(|remaining| {
            remaining.try_update(Ordering::Relaxed, Ordering::Relaxed, decrement).is_ok()
        })
    }

    /// Appends a request for the given connection to `out`.
    pub fn write(&self, out: &mut Vec<u8>, connection: usize, random: &Random) {
        let message = begin_message(out);
        out.extend_from_slice(&self.prefix);
        for parameter in &self.parameters {
            out.extend_from_slice(&parameter.key);
            match &parameter.source {
                ValueSource::Sequence(next) => {
                    Encoder::new(out).integer(next.fetch_add(1, Ordering::Relaxed))
                }
                ValueSource::Random { from, span } => {
                    Encoder::new(out).integer(from.wrapping_add_unsigned(random.below(*span)));
                }
                ValueSource::Constant(bytes) => out.extend_from_slice(bytes),
            }
        }
        out.extend_from_slice(&self.suffixes[connection % self.suffixes.len()]);
        end_message(out, message);
        out.extend_from_slice(&self.pull);
    }

    /// Returns a connection's random number generator. `stream` distinguishes connections.
    pub fn random(&self, stream: u64) -> Random {
        Random(Cell::new(self.seed ^ stream.wrapping_mul(0x9E37_79B9_7F4A_7C15)))
    }
}

impl ValueSource {
    fn new(generator: &Generator) -> Self {
        match generator {
            Generator::Sequence { from } => ValueSource::Sequence(AtomicI64::new(*from)),
            Generator::Random { from, until } => {
                ValueSource::Random { from: *from, span: until.wrapping_sub(*from).cast_unsigned() }
            }
            Generator::Integer(value) => ValueSource::Constant(encoded(|encoder| encoder.integer(*value))),
            Generator::Text(text) => ValueSource::Constant(encoded(|encoder| encoder.string(text))),
            Generator::TextBytes(bytes) => {
                ValueSource::Constant(encoded(|encoder| encoder.string(&"x".repeat(*bytes))))
            }
        }
    }
}

fn encoded(write: impl FnOnce(&mut Encoder<'_>)) -> Vec<u8> {
    let mut bytes = Vec::new();
    write(&mut Encoder::new(&mut bytes));
    bytes
}

/// SplitMix64, which is good enough for picking rows. Seeded from the workload seed and the connection's
/// local port.
pub(super) struct Random(Cell<u64>);

impl Random {
    /// Returns a number below `span` by multiply-shift. The bias is below 2^-32 for realistic spans.
    fn below(&self, span: u64) -> u64 {
        let state = self.0.get().wrapping_add(0x9E37_79B9_7F4A_7C15);
        self.0.set(state);
        let mixed = (state ^ (state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        ((u128::from(mixed ^ (mixed >> 31)) * u128::from(span)) >> 64) as u64
    }
}
