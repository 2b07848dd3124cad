//! Stores the bytes of a file in blocks.

use std::collections::BTreeMap;
use std::ops::Range;

/// The size of a block in bytes. A block is a sector of the disk, which is written atomically.
pub const BLOCK: u64 = 512;

type Block = [u8; BLOCK as usize];

/// The content of a file. Blocks of zeros take no memory.
#[derive(Clone, Default)]
pub struct Image {
    pub len: u64,
    blocks: BTreeMap<u64, Box<Block>>,
}

impl Image {
    pub fn block(&self, number: u64) -> Option<&Block> {
        self.blocks.get(&number).map(|block| &**block)
    }

    pub fn set_block(&mut self, number: u64, block: Option<&Block>) {
        match block.filter(|block| block.iter().any(|byte| *byte != 0)) {
            Some(block) => drop(self.blocks.insert(number, Box::new(*block))),
            None => drop(self.blocks.remove(&number)),
        }
    }

    pub fn read(&self, buffer: &mut [u8], offset: u64) {
        buffer.fill(0);
        for number in offset / BLOCK..(offset + buffer.len() as u64).div_ceil(BLOCK) {
            let Some(block) = self.block(number) else { continue };
            let (buffer_range, block_range) = overlap(number, offset, buffer.len());
            buffer[buffer_range].copy_from_slice(&block[block_range]);
        }
    }

    pub fn write(&mut self, bytes: &[u8], offset: u64) {
        for number in offset / BLOCK..(offset + bytes.len() as u64).div_ceil(BLOCK) {
            let mut block = self.block(number).copied().unwrap_or([0; BLOCK as usize]);
            let (source_range, block_range) = overlap(number, offset, bytes.len());
            block[block_range].copy_from_slice(&bytes[source_range]);
            self.set_block(number, Some(&block));
        }
        self.len = self.len.max(offset + bytes.len() as u64);
    }
}

/// Returns which part of `len` bytes at `offset` lies in a block, and at which offset in the block.
fn overlap(number: u64, offset: u64, len: usize) -> (Range<usize>, Range<usize>) {
    let (start, end) = (number * BLOCK, (number + 1) * BLOCK);
    let (from, until) = (start.max(offset), end.min(offset + len as u64));
    ((from - offset) as usize..(until - offset) as usize, (from - start) as usize..(until - start) as usize)
}
