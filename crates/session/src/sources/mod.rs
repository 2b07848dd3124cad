//! LOAD CSV sources: files under one directory and allowlisted URLs. Both are disabled by default.

mod downloads;
mod files;
mod web;

use std::fmt::Display;
use std::io::Read;
use std::path::{self, PathBuf};

use samyama_api::codes;
use samyama_config::{ConfigError, Load};
use samyama_exec::{Downloads, ExecError, FileSource, WaitLimits};

use self::files::Files;
use self::web::{Web, is_web};

pub use self::web::web_agent;

pub struct Sources {
    files: Files,
    web: Web,
    /// The temporary directory at startup. A host program may change `TMPDIR` later.
    download_directory: PathBuf,
}

impl Sources {
    /// # Errors
    /// The configuration contains an invalid URL.
    pub fn new(load: &Load) -> Result<Self, ConfigError> {
        let temporary = std::env::temp_dir();
        let download_directory = path::absolute(&temporary).unwrap_or(temporary);
        Ok(Self { files: Files::new(&load.csv_directory), web: Web::new(load)?, download_directory })
    }
}

impl FileSource for Sources {
    fn open(
        &self,
        url: &str,
        wait_limits: &WaitLimits,
        downloads: Option<&Downloads>,
    ) -> Result<Box<dyn Read + Send>, ExecError> {
        if !is_web(url) {
            return self.files.open(url);
        }
        self.web.admit(url, url)?;
        let open = || {
            if wait_limits.may_wait {
                self.web.open(url, wait_limits.until)
            } else {
                Err(ExecError::budget_exceeded())
            }
        };
        match downloads {
            Some(downloads) => {
                downloads::open_once(url, wait_limits, downloads, &self.download_directory, open)
            }
            None => open(),
        }
    }
}

fn rejected(message: String) -> ExecError {
    ExecError {
        code: codes::EXTERNAL_RESOURCE_FAILED,
        ..ExecError::argument_error("InvalidArgumentValue", message)
    }
}

fn unreadable(url: &str, reason: impl Display) -> ExecError {
    rejected(format!("Cannot read `{url}`: {reason}"))
}

/// Decodes the escapes of a path. Returns None if one of them is invalid, or if the result is not UTF-8.
fn percent_decode(path: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(path.len());
    let mut rest = path.bytes();
    while let Some(byte) = rest.next() {
        if byte == b'%' {
            let digit = |byte: Option<u8>| char::from(byte?).to_digit(16);
            let (high, low) = (digit(rest.next())?, digit(rest.next())?);
            bytes.push((high * 16 + low) as u8);
        } else {
            bytes.push(byte);
        }
    }
    String::from_utf8(bytes).ok()
}
