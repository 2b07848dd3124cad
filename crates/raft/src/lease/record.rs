//! Persists the maximum duration of this node's promises, because the promises themselves are lost on
//! restart.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use parking_lot::Mutex;
use samyama_bytes::{envelope, to_borsh};

use crate::disk::{Disk, read_value, write_atomically};
use crate::runtime::{Runtime, offloaded};

const NAME: &str = "PROMISES";
const MAGIC: &[u8; 8] = b"SAMYPROM";
const VERSION: u16 = 1;

/// The length of the longest promise that this node may have given. All its groups share it.
#[derive(Default)]
pub(crate) struct PromiseRecord {
    /// None for an in-memory database, which has no other nodes.
    disk: Option<Arc<dyn Disk>>,
    state: Mutex<RecordState>,
}

#[derive(Default)]
struct RecordState {
    /// It never becomes shorter, because a longer promise may still bind this node.
    longest: Duration,
    /// Whether a longer duration is being persisted, or persisting it failed.
    is_writing: bool,
}

impl PromiseRecord {
    /// Reads the file `PROMISES`, if there is one.
    ///
    /// # Errors
    /// When the file is corrupt.
    pub(crate) fn load(disk: Arc<dyn Disk>) -> io::Result<PromiseRecord> {
        let longest = Duration::from_millis(read_value(&*disk, NAME, MAGIC, VERSION)?.ok_or_else(|| {
            let text = format!(
                "{}: corrupt; remove it and leave the node stopped for a minute before restarting",
                disk.describe(NAME)
            );
            io::Error::new(io::ErrorKind::InvalidData, text)
        })?);
        Ok(PromiseRecord { disk: Some(disk), state: Mutex::new(RecordState { longest, is_writing: false }) })
    }

    pub(super) fn longest(&self) -> Duration {
        self.state.lock().longest
    }

    /// Returns whether the persisted duration covers promises of this length. If not, a background task
    /// persists it for later promises.
    pub(super) fn covers<T: Runtime>(record: &Arc<Self>, duration: Duration) -> bool {
        let mut state = record.state.lock();
        if state.longest >= duration || state.is_writing {
            return state.longest >= duration;
        }
        let Some(disk) = record.disk.clone() else { return false };
        state.is_writing = true;
        let record = Arc::clone(record);
        drop(T::Rt::spawn(async move {
            let written = offloaded::<T, _>(move || {
                let content = to_borsh(&(duration.as_millis() as u64));
                write_atomically(&*disk, NAME, &envelope(MAGIC, VERSION, &content))
            });
            let written = written.await.and_then(|written| written);
            match written {
                Ok(()) => *record.state.lock() = RecordState { longest: duration, is_writing: false },
                Err(error) => {
                    tracing::warn!("this node will not grant leases until it is restarted: {error}")
                }
            }
        }));
        false
    }
}
