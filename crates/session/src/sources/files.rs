//! LOAD CSV file access, restricted to one directory.

use std::fs::File;
use std::io::Read;
use std::path::{Component, Path, PathBuf};

use samyama_exec::ExecError;

use super::{percent_decode, rejected, unreadable};

/// The files under one directory. None disables file access.
pub struct Files {
    directory: Option<PathBuf>,
}

impl Files {
    /// An empty `directory` means that no file may be read.
    pub fn new(directory: &str) -> Self {
        Self { directory: (!directory.is_empty()).then(|| directory.into()) }
    }

    /// Opens a file. `url` is `file:///name.csv` or a path. As in Neo4j, both are relative to the directory.
    /// If there is no such file, the absolute path of one in the directory also works.
    ///
    /// # Errors
    /// The file may not be read, or cannot be opened.
    pub fn open(&self, url: &str) -> Result<Box<dyn Read + Send>, ExecError> {
        let scheme = url.split_once("://").map(|(scheme, _)| scheme.to_ascii_lowercase());
        let path = match scheme.as_deref() {
            None => url,
            Some("file") => url.get("file://".len()..).unwrap_or_default(),
            Some(other) => {
                return Err(rejected(format!(
                    "LOAD CSV reads file://, http:// and https://; {other}:// is not supported"
                )));
            }
        };
        let Some(directory) = &self.directory else {
            return Err(rejected(
                "LOAD CSV is disabled: set load.csv_directory to the directory whose files queries may read"
                    .into(),
            ));
        };
        let decoded = percent_decode(path).ok_or_else(|| {
            rejected(format!("`{url}` is not a valid URL: its percent-encoding is not valid UTF-8"))
        })?;
        let relative = Path::new(decoded.trim_start_matches('/'));
        if relative.components().any(|part| !matches!(part, Component::Normal(_) | Component::CurDir)) {
            return Err(rejected(format!("`{url}` is outside load.csv_directory")));
        }
        let unreadable = |error: std::io::Error| unreadable(url, error);
        // A symbolic link may point outside the directory, so check the resolved path.
        let root = directory.canonicalize().map_err(unreadable)?;
        let inside =
            [directory, &root].into_iter().find_map(|prefix| Path::new(&decoded).strip_prefix(prefix).ok());
        let relative = inside.filter(|_| !root.join(relative).exists()).unwrap_or(relative);
        let found = root.join(relative).canonicalize().map_err(unreadable)?;
        if !found.starts_with(&root) {
            return Err(rejected(format!("`{url}` is outside load.csv_directory")));
        }
        let file = File::open(&found).map_err(unreadable)?;
        if !file.metadata().map_err(unreadable)?.is_file() {
            return Err(rejected(format!("`{url}` is not a file")));
        }
        Ok(Box::new(file))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(files: &Files, url: &str) -> Result<String, String> {
        let mut text = String::new();
        files.open(url).map_err(|error| error.message)?.read_to_string(&mut text).expect("a text file");
        Ok(text)
    }

    #[test]
    fn files_outside_the_directory_are_rejected() {
        let outside = tempfile::tempdir().expect("a directory");
        let inside = outside.path().join("in");
        std::fs::create_dir_all(inside.join("deep")).expect("a directory");
        std::fs::write(outside.path().join("secret.csv"), "secret").expect("a file");
        std::fs::write(inside.join("deep/a b.csv"), "1,2").expect("a file");
        std::os::unix::fs::symlink(outside.path().join("secret.csv"), inside.join("link.csv"))
            .expect("a link");
        let files = Files::new(inside.to_str().expect("a readable path"));
        assert_eq!(text(&files, "file:///deep/a%20b.csv").as_deref(), Ok("1,2"));
        assert_eq!(text(&files, "deep/a b.csv").as_deref(), Ok("1,2"));
        assert_eq!(text(&files, &format!("{}/deep/a b.csv", inside.display())).as_deref(), Ok("1,2"));
        assert!(text(&files, &format!("{}/secret.csv", outside.path().display())).is_err());
        for url in ["../secret.csv", "file:///deep/../../secret.csv", "file:///%2e%2e/secret.csv", "link.csv"]
        {
            let rejected = text(&files, url).expect_err("outside the directory");
            assert!(rejected.contains("is outside"), "{url}: {rejected}");
        }
        assert!(text(&files, "ftp://h/a.csv").expect_err("a scheme").contains("ftp:// is not supported"));
        assert!(text(&files, "deep").expect_err("a directory").contains("is not a file"));
        assert!(text(&Files::new(""), "deep/a b.csv").expect_err("off").contains("load.csv_directory"));
    }
}
