//! The files of the audit log. All I/O after startup runs on the thread of a [`LogQueue`].

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_base::log_queue::LogQueue;
use samyama_base::log_throttle::LogThrottle;

pub(super) struct AuditFile {
    pub queue: Arc<LogQueue>,
    path: String,
    bytes_max: u64,
    file: Mutex<File>,
    /// Limits how often write errors are logged.
    failures: LogThrottle,
}

fn open_file(path: &str) -> io::Result<File> {
    samyama_base::directory::reserve_standard_streams();
    let opened = OpenOptions::new().create(true).append(true).mode(0o600).open(path);
    opened.map_err(|error| {
        io::Error::new(error.kind(), format!("security.audit_file = {path}: cannot be opened: {error}"))
    })
}

impl AuditFile {
    pub fn open(path: &str, bytes_max: u64) -> io::Result<Arc<Self>> {
        let file = Mutex::new(open_file(path)?);
        Ok(Arc::new(Self {
            queue: Arc::default(),
            path: path.into(),
            bytes_max,
            file,
            failures: LogThrottle::default(),
        }))
    }

    /// Queues a line. A permanent one is also appended to the file that is never rotated.
    pub fn append(self: &Arc<Self>, line: Vec<u8>, is_permanent: bool) {
        self.submit(line.len(), move |audit| {
            audit.file.lock().write_all(&line)?;
            if is_permanent && audit.is_rotated() {
                open_file(&format!("{}.accounts", audit.path))?.write_all(&line)?;
            }
            Ok(())
        });
    }

    pub fn rotate_if_full(self: &Arc<Self>) {
        self.submit(0, |audit| {
            let mut file = audit.file.lock();
            if file.metadata()?.len() >= audit.bytes_max && audit.is_rotated() {
                std::fs::rename(&audit.path, format!("{}.1", audit.path))?;
                *file = open_file(&audit.path)?;
            }
            Ok(())
        });
    }

    /// Returns false for a link such as /dev/stdout, which must stay where it is.
    fn is_rotated(&self) -> bool {
        std::fs::symlink_metadata(&self.path).is_ok_and(|file| file.is_file())
    }

    fn submit(self: &Arc<Self>, bytes: usize, write: impl FnOnce(&Self) -> io::Result<()> + Send + 'static) {
        let audit = Arc::clone(self);
        self.queue.push(bytes, move || {
            write(&audit).inspect_err(|error| {
                if let Some(suppressed) = audit.failures.due() {
                    tracing::error!(%error, suppressed, "the audit log cannot be written (security.audit_file)");
                }
            })
        });
    }
}
