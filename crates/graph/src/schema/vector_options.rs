//! The settings of a vector index (`docs/format/effects.md`).

use std::io;

use borsh::{BorshDeserialize, BorshSerialize};

use super::Similarity;
use crate::{Map, Value};

const IS_EUCLIDEAN: u8 = 1;
const HAS_TUNING: u8 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct VectorOptions {
    pub similarity: Similarity,
    pub tuning: Tuning,
}

/// Neo4j's settings that trade speed and memory for recall.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, BorshSerialize, BorshDeserialize)]
pub struct Tuning {
    /// HNSW's `M`. A point has fewer than twice as many links in each layer.
    pub m: u16,
    /// The candidate count on insertion.
    pub ef_construction: u16,
    /// Multiplies the requested count of a search.
    pub expansion_percent: u32,
    pub is_quantized: bool,
}

impl Default for Tuning {
    fn default() -> Self {
        Self { m: 16, ef_construction: 100, expansion_percent: 100, is_quantized: true }
    }
}

impl Tuning {
    /// Reads the settings that `admin.indexOptions` has validated.
    pub fn from_settings<'a>(setting: impl Fn(&'static str) -> Option<&'a Value>) -> Self {
        let (default, number) = (Self::default(), |name| setting(name).and_then(Value::as_f64));
        Self {
            m: number("m").map_or(default.m, |m| m as u16),
            ef_construction: number("efConstruction").map_or(default.ef_construction, |ef| ef as u16),
            expansion_percent: number("expansionFactor")
                .map_or(default.expansion_percent, |factor| (factor * 100.0).round() as u32),
            is_quantized: !matches!(setting("isQuantized"), Some(Value::Boolean(false))),
        }
    }

    /// Returns the settings that differ from their defaults.
    pub fn to_settings(self) -> Map {
        let default = Self::default();
        let factor = Value::Float(f64::from(self.expansion_percent) / 100.0);
        let settings = [
            (self.m != default.m, "m", Value::Integer(self.m.into())),
            (
                self.ef_construction != default.ef_construction,
                "efConstruction",
                Value::Integer(self.ef_construction.into()),
            ),
            (self.expansion_percent != default.expansion_percent, "expansionFactor", factor),
            (!self.is_quantized, "isQuantized", false.into()),
        ];
        Map::from_pairs(
            settings.into_iter().filter(|(is_set, ..)| *is_set).map(|(_, name, value)| (name.into(), value)),
        )
    }
}

impl From<Similarity> for VectorOptions {
    fn from(similarity: Similarity) -> Self {
        Self { similarity, tuning: Tuning::default() }
    }
}

impl BorshSerialize for VectorOptions {
    fn serialize<W: io::Write>(&self, out: &mut W) -> io::Result<()> {
        let flags = if self.similarity == Similarity::Euclidean { IS_EUCLIDEAN } else { 0 };
        if self.tuning == Tuning::default() {
            flags.serialize(out)
        } else {
            (flags | HAS_TUNING, self.tuning).serialize(out)
        }
    }
}

impl BorshDeserialize for VectorOptions {
    fn deserialize_reader<R: io::Read>(input: &mut R) -> io::Result<Self> {
        let flags = u8::deserialize_reader(input)?;
        let similarity = if flags & IS_EUCLIDEAN == 0 { Similarity::Cosine } else { Similarity::Euclidean };
        let tuning =
            if flags & HAS_TUNING == 0 { Tuning::default() } else { Tuning::deserialize_reader(input)? };
        if flags > IS_EUCLIDEAN | HAS_TUNING || tuning.m == 0 || tuning.ef_construction == 0 {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "invalid vector index settings"));
        }
        Ok(Self { similarity, tuning })
    }
}
