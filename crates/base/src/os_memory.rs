//! The memory of the machine and of a process.

use std::cell::RefCell;

use sysinfo::{MemoryRefreshKind, System};

#[cfg(target_os = "linux")]
pub use self::linux::ProcessMemory;
#[cfg(not(target_os = "linux"))]
pub use self::portable::ProcessMemory;

thread_local! {
    static SYSTEM: RefCell<Option<System>> = RefCell::new(System::new().ok());
}

#[derive(Clone, Copy, Debug)]
pub struct MachineMemory {
    pub total_bytes: u64,
    pub available_bytes: u64,
}

/// Returns None if the operating system does not report it.
pub fn machine_memory() -> Option<MachineMemory> {
    SYSTEM.with_borrow_mut(|system| {
        let system = system.as_mut()?;
        system.refresh_memory_specifics(MemoryRefreshKind::nothing().with_ram());
        let (total_bytes, available_bytes) = (system.total_memory(), system.available_memory());
        (total_bytes > 0).then_some(MachineMemory { total_bytes, available_bytes })
    })
}

#[derive(Clone, Copy, Debug, Default)]
pub struct ResidentMemory {
    pub total_bytes: u64,
    /// The part that the operating system cannot reclaim. Only Linux tells it apart from file-backed pages.
    pub anonymous_bytes: u64,
}

#[cfg(target_os = "linux")]
mod linux {
    use std::fs::File;
    use std::os::unix::fs::FileExt;

    use super::ResidentMemory;

    /// Keeps `statm` open, because opening is slower than reading.
    pub struct ProcessMemory(Option<File>);

    impl ProcessMemory {
        /// `pid` is None for this process.
        pub fn open(pid: Option<u32>) -> Self {
            let name = pid.map_or_else(|| "self".into(), |pid| pid.to_string());
            Self(File::open(format!("/proc/{name}/statm")).ok())
        }

        /// Returns None once the process has exited.
        pub fn read(&self) -> Option<ResidentMemory> {
            let mut text = [0; 128];
            let length = self.0.as_ref()?.read_at(&mut text, 0).ok()?;
            let numbers = std::str::from_utf8(&text[..length]).ok()?.split_whitespace().skip(1);
            let page_bytes = rustix::param::page_size() as u64;
            let mut sizes = numbers.map_while(|pages| Some(pages.parse::<u64>().ok()? * page_bytes));
            let (total_bytes, shared_bytes) = (sizes.next()?, sizes.next()?);
            Some(ResidentMemory { total_bytes, anonymous_bytes: total_bytes.saturating_sub(shared_bytes) })
        }
    }
}

#[cfg(any(test, not(target_os = "linux")))]
mod portable {
    use sysinfo::{Pid, ProcessRefreshKind, ProcessesToUpdate};

    use super::{ResidentMemory, SYSTEM};

    pub struct ProcessMemory(Pid);

    impl ProcessMemory {
        /// `pid` is None for this process.
        pub fn open(pid: Option<u32>) -> Self {
            Self(Pid::from_u32(pid.unwrap_or_else(std::process::id)))
        }

        /// Returns None once the process has exited.
        pub fn read(&self) -> Option<ResidentMemory> {
            SYSTEM.with_borrow_mut(|system| {
                let system = system.as_mut()?;
                let memory = ProcessRefreshKind::nothing().without_tasks().with_memory();
                system.refresh_processes_specifics(ProcessesToUpdate::Some(&[self.0]), true, memory);
                let total_bytes = system.process(self.0)?.memory();
                Some(ResidentMemory { total_bytes, anonymous_bytes: total_bytes })
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn both_readers_measure_a_process_until_it_exits() {
        let mut child = Command::new("cat").stdin(Stdio::piped()).spawn().expect("it starts");
        let (native, portable) =
            (ProcessMemory::open(Some(child.id())), portable::ProcessMemory::open(Some(child.id())));
        let read = || [native.read(), portable.read()].map(|memory| memory.map(|memory| memory.total_bytes));
        let machine_bytes = machine_memory().expect("it is reported").total_bytes;
        assert!(read().iter().all(|bytes| bytes.is_some_and(|bytes| bytes < machine_bytes)));
        drop(child.stdin.take());
        child.wait().expect("it exits");
        assert_eq!(read(), [None, None]);

        let _touched = std::hint::black_box(vec![1_u8; 32 << 20]);
        for own in [ProcessMemory::open(None).read(), portable::ProcessMemory::open(None).read()] {
            assert!(
                own.is_some_and(|own| (32 << 20..machine_bytes).contains(&own.anonymous_bytes)),
                "{own:?}"
            );
        }
    }
}
