//! Copies node 0's log to standard error, as the test validator's `--log` does.

use std::{
    fs::{self, File},
    io::{self, Seek as _, SeekFrom, Write},
    os::unix::fs::MetadataExt as _,
    path::PathBuf,
    time::Duration,
};

const POLL_EVERY: Duration = Duration::from_millis(100);

/// Follows a log across restarts and rotations. The file is its only buffer, so a slow reader holds up no node.
pub(crate) struct LogStream {
    path: PathBuf,
    /// `None` until the log exists.
    file: Option<File>,
}

impl LogStream {
    /// Skips the lines of earlier runs.
    pub(crate) fn at_end_of(path: PathBuf) -> io::Result<Self> {
        let mut file = File::open(&path).ok();
        if let Some(file) = &mut file {
            file.seek(SeekFrom::End(0))?;
        }
        Ok(Self { path, file })
    }

    /// Copies until the process ends, or standard error is closed.
    pub(crate) fn start(mut self) -> io::Result<()> {
        let follow = move || {
            while self.copy_new(&mut io::stderr()).is_ok() {
                std::thread::sleep(POLL_EVERY);
            }
        };
        std::thread::Builder::new()
            .name("log stream".into())
            .spawn(follow)
            .map(drop)
    }

    fn copy_new(&mut self, out: &mut impl Write) -> io::Result<()> {
        // The path is checked first, so that a rotated file is still read to its end.
        let current = fs::metadata(&self.path).ok().map(|metadata| metadata.ino());
        if let Some(file) = &mut self.file {
            io::copy(file, out)?;
            if current.is_none() || current == Some(file.metadata()?.ino()) {
                return Ok(());
            }
        }

        self.file = File::open(&self.path).ok();
        if let Some(file) = &mut self.file {
            io::copy(file, out)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_new_line_is_copied_once_across_a_rotation() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("validator.log");
        let log = |text: &str| {
            File::options()
                .create(true)
                .append(true)
                .open(&path)
                .unwrap()
                .write_all(text.as_bytes())
        };
        let mut early = LogStream::at_end_of(path.clone()).unwrap();
        log("earlier\n").unwrap();

        let (mut stream, mut out) = (LogStream::at_end_of(path.clone()).unwrap(), Vec::new());
        log("one\n").unwrap();
        stream.copy_new(&mut out).unwrap();
        log("two\n").unwrap();
        fs::rename(&path, directory.path().join("validator.log.1")).unwrap();
        log("three\n").unwrap();
        stream.copy_new(&mut out).unwrap();
        stream.copy_new(&mut out).unwrap();
        assert_eq!(out, b"one\ntwo\nthree\n");

        out.clear();
        early.copy_new(&mut out).unwrap();
        assert_eq!(out, b"three\n", "a log that appears later is read from its start");
    }
}
