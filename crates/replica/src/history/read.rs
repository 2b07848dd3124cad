//! Finds transactions by number or time, in memory or in the files.

use std::io;
use std::sync::Arc;

use samyama_api::{codes, gql};
use samyama_exec::ExecError;
use samyama_raft::disk::{DiskFile, is_corruption};

use super::History;
use super::file::{Extent, HistoryFile};
use super::segment::{HistorySegment, Position};

/// Whether the calling thread may read files.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Io {
    Allowed,
    /// Fails with [`ExecError::budget_exceeded`] instead, which reruns a statement on the pool.
    Forbidden,
}

/// None means that the transaction is not retained.
type Lookup<T> = Result<Option<T>, ExecError>;

enum Location {
    Memory(HistorySegment),
    File(HistoryFile, Arc<dyn DiskFile>, Extent),
}

impl History {
    /// Returns the segment containing a transaction.
    pub fn segment_with(&self, number: u64, io: Io) -> Lookup<HistorySegment> {
        self.locate(&|last| last.number >= number, io)?.map_or(Ok(None), |location| self.load(location))
    }

    /// Returns the position after a transaction.
    pub fn position(&self, number: u64, io: Io) -> Lookup<Position> {
        let index = self.index.lock();
        let known = [index.buffer.last(), index.buffer.base(), index.base()];
        if let Some(position) = known.into_iter().find(|position| position.number == number) {
            return Ok((number >= index.base().number).then_some(position));
        }
        drop(index);
        Ok(self.boundary(&|position| position.number >= number, io)?.map(|(_, position)| position))
    }

    /// Returns the position after the last transaction that was committed at or before a time.
    pub fn position_at(&self, time_us: u64, io: Io) -> Lookup<Position> {
        match self.last() {
            last if last.commit_us <= time_us => Ok(Some(last)),
            _ => Ok(self.boundary(&|position| position.commit_us > time_us, io)?.map(|(before, _)| before)),
        }
    }

    /// Returns the transactions after `number`, in whole segments, until `bytes_max` is reached. Blocks.
    pub fn segments_after(&self, mut number: u64, bytes_max: usize) -> Lookup<Vec<HistorySegment>> {
        let (mut found, mut bytes, last) = (Vec::new(), 0, self.last().number);
        while number < last && bytes < bytes_max {
            let segment = match self.segment_with(number + 1, Io::Allowed) {
                Ok(Some(segment)) => segment,
                // The next call runs into it again.
                _ if !found.is_empty() => break,
                missing => return missing.map(|_| None),
            };
            if segment.verify().is_err() {
                self.index.lock().is_suspect = true;
            }
            found.push(segment.after(number));
            (bytes, number) = (bytes + segment.bytes(), segment.last.number);
        }
        Ok(Some(found))
    }

    /// Returns the positions before and after the first transaction that satisfies a monotonic predicate.
    pub(super) fn boundary(
        &self,
        is_reached: &dyn Fn(&Position) -> bool,
        io: Io,
    ) -> Lookup<(Position, Position)> {
        let segment = match self.locate(is_reached, io)? {
            // A large transaction is usually alone in its segment, and need not be read.
            Some(Location::File(.., Extent { base, last, .. })) if base.number + 1 == last.number => {
                return Ok(Some((base, last)));
            }
            Some(location) => self.load(location)?,
            None => None,
        };
        let rest = segment.map(|segment| segment.skip_while(|record| !is_reached(&record.position)));
        Ok(rest.and_then(|rest| Some((rest.base, rest.records().next()?.position))))
    }

    /// Returns whether a scrub is due now, because a record in memory was corrupt.
    pub fn take_suspicion(&self) -> bool {
        std::mem::take(&mut self.index.lock().is_suspect)
    }

    /// Verifies the records in memory, and drops those that were loaded from a file.
    pub fn scrub_buffer(&self) -> io::Result<()> {
        let _loaded = self.index.lock().loaded.take();
        let segments = self.index.lock().buffer.segments();
        segments.iter().try_for_each(HistorySegment::verify)
    }

    /// Reads and verifies all files, and returns their errors. Blocks, and calls `pace` for each segment.
    pub fn scrub(&self, pace: &mut dyn FnMut()) -> Vec<io::Error> {
        let files = self.index.lock().files.clone();
        let scrub = |file: HistoryFile| {
            let error = self.scrub_file(file, pace).err()?;
            let described = io::Error::new(error.kind(), format!("history file {}: {error}", file.name()));
            drop(self.check_read::<()>(file, Err(error)));
            Some(described)
        };
        files.into_iter().filter_map(scrub).collect()
    }

    fn scrub_file(&self, file: HistoryFile, pace: &mut dyn FnMut()) -> io::Result<()> {
        let Some(content) = self.open_file(&file.name())? else { return Ok(()) };
        let file = HistoryFile::read_header(&*content, &file.name())?;
        file.extents(&*content)?.try_for_each(|extent| extent.verify(&*content, pace))
    }

    fn locate(&self, is_reached: &dyn Fn(&Position) -> bool, io: Io) -> Lookup<Location> {
        let contains = |base: Position, last: Position| !is_reached(&base) && is_reached(&last);
        let mut index = self.index.lock();
        if !contains(index.base(), index.buffer.last()) {
            return Ok(None);
        }
        if contains(index.buffer.base(), index.buffer.last()) {
            return Ok(Some(Location::Memory(index.buffer.find(is_reached))));
        }
        if let Some((segment, used_at)) = &mut index.loaded
            && contains(segment.base, segment.last)
        {
            *used_at = self.host.now();
            return Ok(Some(Location::Memory(segment.clone())));
        }
        let Some(file) = index.find_file(is_reached) else { return Ok(None) };
        drop(index);
        if io == Io::Forbidden {
            return Err(ExecError::budget_exceeded());
        }
        let Some(Some(content)) = self.check_read(file, self.open_file(&file.name()))? else {
            return Ok(None);
        };
        let extent = self.check_read(file, file.find(&*content, is_reached))?;
        Ok(extent.map(|extent| Location::File(file, content, extent)))
    }

    fn load(&self, location: Location) -> Lookup<HistorySegment> {
        let (file, content, extent) = match location {
            Location::Memory(segment) => return Ok(Some(segment)),
            Location::File(file, content, extent) => (file, content, extent),
        };
        let previous = self.index.lock().loaded.take();
        drop(previous);
        let memory = self.index.lock().limits.records.clone();
        let _reservation = memory.reserve_for_reading(extent.bytes as usize)?;
        let segment = self.check_read(file, extent.read(&*content))?;
        self.index.lock().loaded = segment.clone().map(|segment| (segment, self.host.now()));
        Ok(segment)
    }

    /// Discards a corrupt file, so that this member stops offering its transactions and readers use another.
    fn check_read<T>(&self, file: HistoryFile, result: io::Result<T>) -> Lookup<T> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(error) if is_corruption(&error) => {
                let mut index = self.index.lock();
                index.files.retain(|other| *other != file);
                index.relink();
                drop(index);
                self.discard_corrupt(&file.name(), &error);
                Ok(None)
            }
            Err(error) => Err(ExecError::database_error(
                codes::DATABASE_UNAVAILABLE,
                gql::DATABASE_UNAVAILABLE,
                format!("The history file {} cannot be read: {error}.", file.name()),
            )),
        }
    }
}
