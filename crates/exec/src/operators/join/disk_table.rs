//! The records of a join in a file, sorted by the hashes of their keys. Only one hash of each block stays in memory, and a lookup
//! usually reads one block.

use samyama_graph::Value;

use crate::expression::Context;
use crate::operators::sorter::Sorter;
use crate::operators::spill::{self, RecordCodec};
use crate::{ExecError, SpillFile};

const BLOCK_BYTES: usize = 4 << 10;

pub(super) struct DiskTableWriter(Sorter);

/// Each record is prefixed with its hash and length, so mismatches can be skipped without decoding.
pub(super) struct DiskTable {
    file: Box<dyn SpillFile>,
    codec: RecordCodec,
    /// The hash of the last record of each block.
    last_hashes: Vec<i64>,
    probe_hash: i64,
    next_block: usize,
    /// The block that is being read, and the position in it.
    block: Vec<u8>,
    at: usize,
    record: Vec<Value>,
}

impl Default for DiskTableWriter {
    fn default() -> Self {
        Self(Sorter::new(vec![false], usize::MAX))
    }
}

impl DiskTableWriter {
    pub(super) fn push(
        &mut self,
        hash: u64,
        record: &[Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        self.0.push([&[Value::Integer(hash.cast_signed())], record].concat(), context)
    }

    pub(super) fn finish(mut self, context: &mut Context<'_>) -> Result<DiskTable, ExecError> {
        self.0.finish(context)?;
        let (mut file, mut codec) = (spill::create_file(context)?, RecordCodec::default());
        let (mut last_hashes, mut block, mut encoded, mut record) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        while let Some([Value::Integer(hash), values @ ..]) = self.0.pop()?.as_deref() {
            codec.encode(values, &mut encoded, context)?;
            block.extend(hash.to_ne_bytes().into_iter().chain(encoded.len().to_ne_bytes()));
            block.append(&mut encoded);
            record.resize(values.len(), Value::Null);
            if block.len() >= BLOCK_BYTES {
                file.write(&block)?;
                last_hashes.push(*hash);
                block.clear();
            }
        }
        file.write(&block)?;
        last_hashes.push(i64::MAX);
        Ok(DiskTable { file, codec, last_hashes, probe_hash: 0, next_block: 0, block, at: 0, record })
    }
}

impl DiskTable {
    pub(super) fn seek(&mut self, hash: u64) {
        self.probe_hash = hash.cast_signed();
        self.next_block = self.last_hashes.partition_point(|last| *last < self.probe_hash);
        self.at = self.block.len();
    }

    /// Returns the next record with the hash of the last `seek`, in insertion order.
    pub(super) fn next(&mut self) -> Result<Option<&[Value]>, ExecError> {
        loop {
            if let Some((hash, rest)) = self.block[self.at..].split_first_chunk()
                && let Some((length, mut rest)) = rest.split_first_chunk()
            {
                self.at = self.block.len() - rest.len() + usize::from_ne_bytes(*length);
                let hash = i64::from_ne_bytes(*hash);
                if hash > self.probe_hash {
                    return Ok(None);
                }
                if hash == self.probe_hash {
                    self.codec.decode(&mut self.record, &mut rest)?;
                    return Ok(Some(&self.record));
                }
            } else if self.next_block < self.last_hashes.len() {
                (self.block, self.at) = (self.file.read(self.next_block)?, 0);
                self.next_block += 1;
            } else {
                return Ok(None);
            }
        }
    }
}
