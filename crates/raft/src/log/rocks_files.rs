//! Notices when a file that RocksDB needs is deleted. RocksDB keeps writing to such a file, and the writes are lost.

use std::io;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rocksdb::properties::MIN_LOG_NUMBER_TO_KEEP;
use samyama_base::directory::Directory;

use super::rocks::{Db, rocks_error};
use crate::disk::real::OutOfFiles;

/// How often the files other than the write-ahead logs are checked.
const FULL_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The files of one database.
pub(super) struct LiveFiles {
    /// The numbers of the write-ahead logs at the last check, oldest first.
    logs: Vec<u64>,
    full_check_at: Instant,
}

impl LiveFiles {
    pub(super) fn new(directory: &Directory) -> io::Result<Self> {
        Ok(Self { logs: log_numbers(&directory.list()?), full_check_at: Instant::now() })
    }

    /// Fails if a file is missing that RocksDB has not deleted itself.
    pub(super) fn check(&mut self, db: &Db, directory: &Directory) -> io::Result<()> {
        match self.compare(db, directory).map_err(OutOfFiles::classify) {
            Err(error) if OutOfFiles::is(&error) => Ok(()),
            checked => checked,
        }
    }

    fn compare(&mut self, db: &Db, directory: &Directory) -> io::Result<()> {
        let is_full_check = self.full_check_at <= Instant::now();
        let needed = if is_full_check { needed_files(db, directory)? } else { Vec::new() };
        let names = directory.list()?;
        let logs = log_numbers(&names);
        // RocksDB deletes a file only after it stops listing it, so it is asked again after the directory was read.
        if let Some(lost) = self.logs.iter().rfind(|number| !logs.contains(number))
            && db.property_int_value(MIN_LOG_NUMBER_TO_KEEP).map_err(rocks_error)? <= Some(*lost)
        {
            return Err(deleted(directory, log_name(*lost)));
        }
        if logs.is_empty() {
            return Err(deleted(directory, "*.log".into()));
        }
        for missing in needed.into_iter().filter(|name| !names.contains(name)) {
            if needed_files(db, directory)?.contains(&missing) {
                return Err(deleted(directory, missing));
            }
        }
        self.logs = logs;
        if is_full_check {
            self.full_check_at = Instant::now() + FULL_CHECK_INTERVAL;
        }
        Ok(())
    }
}

pub(super) fn log_name(number: u64) -> PathBuf {
    format!("{number:06}.log").into()
}

pub(super) fn log_numbers(names: &[PathBuf]) -> Vec<u64> {
    let mut numbers: Vec<u64> =
        names.iter().filter_map(|name| name.to_str()?.strip_suffix(".log")?.parse().ok()).collect();
    numbers.sort_unstable();
    numbers
}

/// Returns the names of the manifest and the tables.
fn needed_files(db: &Db, directory: &Directory) -> io::Result<Vec<PathBuf>> {
    let current = directory.open("CURRENT").map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => deleted(directory, "CURRENT".into()),
        _ => error,
    })?;
    let manifest = io::read_to_string(current)?;
    let tables = db.live_files().map_err(rocks_error)?;
    let tables = tables.iter().map(|table| table.name.trim_start_matches('/'));
    Ok(tables.chain([manifest.trim_end()]).map(PathBuf::from).collect())
}

fn deleted(directory: &Directory, name: PathBuf) -> io::Error {
    let message = format!("{} was deleted while the node was running", directory.path().join(name).display());
    io::Error::new(io::ErrorKind::NotFound, message)
}
