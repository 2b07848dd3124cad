//! Computes the states that a crash may leave on a [`MemoryFs`](super::memory_fs::MemoryFs).
//!
//! The model: the bytes of a file are durable after its `sync_data`, and names are durable after the
//! directory's `sync_directory`. Before that, a crash may keep any of the written blocks of 512 bytes, each
//! in any version that it had since the last sync, and any of the creations, renames and removals. A file
//! that grew may or may not have its new length.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use super::SECTOR_BYTES;
use super::memory_fs::{Call, Image, Name};

/// Beyond this many combinations at one point, a random sample is used.
const COMBINATIONS_MAX: usize = 96;

/// Tracks the possible crash states as calls are replayed.
struct CrashModel {
    durable: Image,
    /// The blocks that are not synced, in the order in which they were written: file, block number, content.
    blocks: Vec<(usize, usize, Vec<u8>)>,
    /// The contents of the files in memory.
    live: Image,
    /// Directory operations that are not yet durable.
    names: Vec<Call>,
}

impl CrashModel {
    fn apply(&mut self, call: &Call) {
        match call {
            Call::Create { file, .. } => {
                for image in [&mut self.durable, &mut self.live] {
                    if image.files.len() <= *file {
                        image.files.resize(*file + 1, Vec::new());
                    }
                }
                self.names.push(call.clone());
            }
            Call::Rename { from, to } => {
                // The file is looked up now, so that a rename can be kept although the creation of its file
                // is not.
                let file = self.resolve(from);
                self.names.push(Call::Rename { from: from.clone(), to: to.clone() });
                self.names.push(Call::Create { name: to.clone(), file });
            }
            Call::Remove { .. } => self.names.push(call.clone()),
            Call::SyncDirectory { directory } => {
                let is_match = |call: &Call| match call {
                    Call::Create { name, .. } | Call::Remove { name } => name.0 == *directory,
                    Call::Rename { to, .. } => to.0 == *directory,
                    _ => false,
                };
                let (matching, others): (Vec<_>, Vec<_>) = self.names.drain(..).partition(is_match);
                matching.iter().for_each(|call| self.durable.apply_directory_call(call));
                self.names = others;
            }
            Call::Write { file, offset, bytes } => {
                self.live.write(*file, *offset, bytes);
                let content = &self.live.files[*file];
                for block in offset / SECTOR_BYTES..(offset + bytes.len()).div_ceil(SECTOR_BYTES) {
                    let end = ((block + 1) * SECTOR_BYTES).min(content.len());
                    let new = content[block * SECTOR_BYTES..end].to_vec();
                    self.blocks.push((*file, block, new));
                }
            }
            Call::Sync { file } => {
                for (_, block, content) in self.blocks.iter().filter(|(other, ..)| other == file) {
                    self.durable.write(*file, block * SECTOR_BYTES, content);
                }
                let len = self.live.files[*file].len();
                self.durable.files[*file].resize(len, 0);
                self.blocks.retain(|(other, ..)| other != file);
            }
            Call::FailedSync { file } => self.blocks.retain(|(other, ..)| other != file),
        }
    }

    /// Returns the durable files under their current names.
    fn renamed(&self) -> Image {
        let mut now = self.durable.clone();
        self.names.iter().for_each(|call| now.apply_directory_call(call));
        now
    }

    fn resolve(&self, name: &Name) -> usize {
        self.renamed().names[name]
    }

    /// Returns the directory operations in groups. A crash keeps all of a group or nothing; a rename is one
    /// group.
    fn directory_call_groups(&self) -> Vec<&[Call]> {
        let mut groups = Vec::new();
        let mut at = 0;
        while at < self.names.len() {
            let len = if matches!(self.names[at], Call::Rename { .. }) { 2 } else { 1 };
            groups.push(&self.names[at..at + len]);
            at += len;
        }
        groups
    }

    /// Returns the blocks that are not synced, each with the versions that it may have.
    fn dirty_blocks(&self) -> Vec<(usize, usize, Vec<&Vec<u8>>)> {
        let mut dirty_blocks: Vec<(usize, usize, Vec<&Vec<u8>>)> = Vec::new();
        for (file, block, content) in &self.blocks {
            let durable = &self.durable.files[*file];
            let start = (block * SECTOR_BYTES).min(durable.len());
            let is_unchanged =
                durable[start..].iter().chain(&[0; SECTOR_BYTES]).zip(content).all(|(a, b)| a == b);
            match dirty_blocks.iter_mut().find(|dirty| (dirty.0, dirty.1) == (*file, *block)) {
                Some((.., versions)) => versions.push(content),
                // The block is the same as before. For example, zeros were written where the file had none.
                None if is_unchanged => {}
                None => dirty_blocks.push((*file, *block, vec![content])),
            }
        }
        dirty_blocks
    }

    /// Calls `visit` with every state that a crash may leave. If there are too many, it calls it with a
    /// selection that includes the simple ones.
    fn states(&self, seed: u64, mut visit: impl FnMut(Image)) {
        let (mut dirty_blocks, groups) = (self.dirty_blocks(), self.directory_call_groups());
        // The sync marker is never synced. Its newest version is the worst case, and the others would crowd out the rest.
        let marker = self.renamed().sync_marker();
        dirty_blocks.retain(|(file, ..)| Some(*file) != marker);
        let choices: Vec<usize> = dirty_blocks
            .iter()
            .map(|(.., versions)| versions.len() + 1)
            .chain(groups.iter().map(|_| 2))
            .chain([2])
            .collect();
        let all = choices.iter().try_fold(1_usize, |product, n| product.checked_mul(*n));
        let mut random = seed;
        let mut draw = |bound: usize| {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (random >> 33) as usize % bound
        };
        let selections: Vec<Vec<usize>> = match all {
            Some(all) if all <= COMBINATIONS_MAX => (0..all)
                .map(|mut number| {
                    let digit = |n: &usize| {
                        let digit = number % n;
                        number /= n;
                        digit
                    };
                    choices.iter().map(digit).collect()
                })
                .collect(),
            _ => {
                let none = vec![0; choices.len()];
                let newest: Vec<usize> = choices.iter().map(|n| n - 1).collect();
                let mut selections = vec![none.clone(), newest.clone()];
                for at in 0..choices.len() {
                    // Three simple cases for each change: only this one is kept, all others are kept, and all
                    // earlier ones are kept.
                    let mut only_this = none.clone();
                    only_this[at] = newest[at];
                    let mut all_but_this = newest.clone();
                    all_but_this[at] = 0;
                    let mut torn = newest.clone();
                    torn[at..].fill(0);
                    selections.extend([only_this, all_but_this, torn]);
                }
                while selections.len() < COMBINATIONS_MAX {
                    selections.push(choices.iter().map(|n| draw(*n)).collect());
                }
                selections
            }
        };
        for selection in selections {
            let mut image = self.durable.clone();
            if let Some(file) = marker {
                image.files[file].clone_from(&self.live.files[file]);
            }
            if selection.last() == Some(&1) {
                for (file, content) in image.files.iter_mut().enumerate() {
                    content.resize(content.len().max(self.live.files[file].len()), 0);
                }
            }
            for ((file, block, versions), choice) in dirty_blocks.iter().zip(&selection) {
                if let Some(version) = choice.checked_sub(1) {
                    image.write(*file, block * SECTOR_BYTES, versions[version]);
                }
            }
            for (group, choice) in groups.iter().zip(&selection[dirty_blocks.len()..]) {
                if *choice == 1 {
                    group.iter().for_each(|call| image.apply_directory_call(call));
                }
            }
            visit(image);
        }
    }
}

/// Calls `visit` with every state that a crash may leave during or after the calls, when the disk was
/// `before` at the start. The first argument is the number of calls made. For one number of calls, no state
/// is passed twice.
pub(crate) fn crash_states(before: &Image, calls: &[Call], mut visit: impl FnMut(usize, Image)) {
    let mut model =
        CrashModel { durable: before.clone(), blocks: Vec::new(), live: before.clone(), names: Vec::new() };
    let mut seen = HashSet::new();
    for applied in 0..=calls.len() {
        if applied > 0 {
            model.apply(&calls[applied - 1]);
        }
        seen.clear();
        model.states(applied as u64, |image| {
            let mut hasher = DefaultHasher::new();
            image.hash(&mut hasher);
            if seen.insert(hasher.finish()) {
                visit(applied, image);
            }
        });
    }
}

/// Returns the state after losing all unsynced data.
pub(crate) fn synced_only(before: &Image, calls: &[Call]) -> Image {
    let mut model =
        CrashModel { durable: before.clone(), blocks: Vec::new(), live: before.clone(), names: Vec::new() };
    calls.iter().for_each(|call| model.apply(call));
    model.durable
}
