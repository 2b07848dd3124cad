//! A growing array whose clones share its chunks. A clone costs one pointer for each chunk, which is more than
//! for `Pages`, but reading an item follows only one pointer.

use std::sync::Arc;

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
