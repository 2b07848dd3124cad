//! A growing array whose clones share its chunks. A clone costs one pointer for each chunk, which is more than
//! for `Pages`, but reading an item follows only one pointer.

use std::sync::Arc;

use crate::store::heap_size::{HeapSize, SeenPages, allocation_bytes};

const CHUNK_LEN: usize = 64;

#[derive(Clone)]
pub(super) struct ChunkedVec<T> {
    /// The last chunk is padded with clones of its first item.
    chunks: Vec<Arc<[T; CHUNK_LEN]>>,
    len: usize,
}

impl<T: Clone> ChunkedVec<T> {
    pub(super) fn new() -> Self {
        ChunkedVec { chunks: Vec::new(), len: 0 }
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn push(&mut self, item: T) {
        if self.len.is_multiple_of(CHUNK_LEN) {
            self.chunks.push(Arc::new(std::array::from_fn(|_| item.clone())));
        } else {
            *self.get_mut(self.len as u32) = item;
        }
        self.len += 1;
    }

    pub(super) fn get(&self, position: u32) -> &T {
        &self.chunks[position as usize / CHUNK_LEN][position as usize % CHUNK_LEN]
    }

    pub(super) fn get_mut(&mut self, position: u32) -> &mut T {
        &mut Arc::make_mut(&mut self.chunks[position as usize / CHUNK_LEN])[position as usize % CHUNK_LEN]
    }
}

/// Like [`ChunkedVec`], for lists of a bounded length. Each is stored inline, after its length.
#[derive(Clone)]
pub(super) struct ChunkedLists {
    chunks: Vec<Arc<[u32]>>,
    stride: usize,
}

impl ChunkedLists {
    pub(super) fn new(len_max: usize) -> Self {
        ChunkedLists { chunks: Vec::new(), stride: 1 + len_max }
    }

    /// Returns the memory of a list without reading it.
    pub(super) fn slot(&self, position: u32) -> &[u32] {
        &self.chunks[position as usize / CHUNK_LEN][position as usize % CHUNK_LEN * self.stride..]
            [..self.stride]
    }

    pub(super) fn get(&self, position: u32) -> &[u32] {
        let slot = self.slot(position);
        &slot[1..][..slot[0] as usize]
    }

    /// Replaces a list, or appends one.
    pub(super) fn set(&mut self, position: u32, list: &[u32]) {
        let (chunk, row) = (position as usize / CHUNK_LEN, position as usize % CHUNK_LEN);
        if chunk == self.chunks.len() {
            self.chunks.push(vec![0; CHUNK_LEN * self.stride].into());
        }
        let slot = &mut Arc::make_mut(&mut self.chunks[chunk])[row * self.stride..][..self.stride];
        slot[0] = list.len() as u32;
        slot[1..][..list.len()].copy_from_slice(list);
    }
}

impl<T: HeapSize> HeapSize for ChunkedVec<T> {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        let chunk_bytes = |chunk: &Arc<[T; CHUNK_LEN]>| {
            allocation_bytes(size_of::<[T; CHUNK_LEN]>()) + chunk[..].heap_bytes(seen)
        };
        self.chunks.iter().map(chunk_bytes).sum()
    }
}

impl HeapSize for ChunkedLists {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.chunks.heap_bytes(seen)
    }
}
