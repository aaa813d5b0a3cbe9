//! A log file of bounded size: a full one is moved aside, and replaces the one that was moved aside before.

use crate::files::{self, FileError};
use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader},
    path::{Path, PathBuf},
    time::Duration,
};

/// The size at which a log is moved aside: six hours of a node with slots of 400 ms. Both files together are a few
/// percent of such a node's ledger.
const BYTES_MAX: u64 = 32 << 20;
/// How often the size is checked. A node under load writes a few megabytes in between.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The log of a process.
#[derive(Clone, Debug)]
pub struct LogFile {
    path: PathBuf,
}

impl LogFile {
    pub fn new(path: &Path) -> Self {
        Self { path: path.into() }
    }

    /// The file that holds the older lines.
    pub fn older(&self) -> PathBuf {
        self.path.with_added_extension("1")
    }

    /// Redirects this process's standard error to the file, for as long as the process lives.
    pub fn take_stderr(self) -> Result<(), FileError> {
        if let Some(directory) = self.path.parent() {
            files::make_directory(directory)?;
        }
        let refused = |source| FileError::Io { path: self.path.clone(), source };
        self.open().and_then(|file| sundog_platform::kernel::stdio::redirect_stderr(&file)).map_err(refused)?;
        let log = self.clone();
        let looks = move || {
            loop {
                std::thread::sleep(LOOK_EVERY);
                // A disk that refuses may accept later; until then the log continues in the same file.
                if let Ok(Some(file)) = log.turn(BYTES_MAX) {
                    let _ = sundog_platform::kernel::stdio::redirect_stderr(&file);
                }
            }
        };
        std::thread::Builder::new().name("log".into()).spawn(looks).map_err(refused)?;
        Ok(())
    }

    fn open(&self) -> io::Result<File> {
        File::options().create(true).append(true).open(&self.path)
    }

    /// Moves the file aside if it is larger than `bytes_max`, and returns the new one.
    fn turn(&self, bytes_max: u64) -> io::Result<Option<File>> {
        if fs::metadata(&self.path)?.len() <= bytes_max {
            return Ok(None);
        }
        fs::rename(&self.path, self.older())?;
        self.open().map(Some)
    }

    /// The lines of both files, oldest first. Invalid UTF-8 in them is replaced.
    pub fn lines(&self) -> io::Result<impl Iterator<Item = String> + use<>> {
        let now = File::open(&self.path)?;
        let files = File::open(self.older()).into_iter().chain([now]);
        Ok(files.flat_map(|file| BufReader::new(file).split(b'\n').map_while(Result::ok)).map(|mut line| {
            if line.last() == Some(&b'\r') {
                line.pop();
            }
            String::from_utf8_lossy(&line).into_owned()
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    #[test]
    fn a_log_that_is_full_is_put_aside_and_read_across_the_cut() {
        let directory = tempfile::tempdir().expect("a directory");
        let log = LogFile::new(&directory.path().join("validator.log"));
        assert!(log.lines().is_err(), "there is none yet");
        let mut file = log.open().expect("a file");
        for number in 0..100 {
            writeln!(file, "line {number}").expect("room");
            if let Some(next) = log.turn(100).expect("it may be renamed") {
                // What is written between the two steps is not lost.
                writeln!(file, "late {number}").expect("room");
                file = next;
            }
        }
        let size = |path: &Path| fs::metadata(path).expect("it is there").len();
        assert!(size(&log.path) <= 110 && size(&log.older()) <= 120, "neither grows on");
        let lines: Vec<String> = log.lines().expect("both").collect();
        assert_eq!(lines.last().map(String::as_str), Some("line 99"));
        assert!(lines.len() > 13, "more than one file holds: {lines:?}");
        let numbers = |word: &str| {
            let numbers = lines.iter().filter_map(|line| line.strip_prefix(word)?.trim().parse::<u32>().ok());
            numbers.collect::<Vec<_>>()
        };
        assert!(numbers("line").windows(2).all(|pair| pair[0] + 1 == pair[1]), "none is missing: {lines:?}");
        assert_eq!(numbers("late").len(), 1);
    }

    #[test]
    fn a_line_that_is_no_text_hides_no_other() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("validator.log");
        fs::write(&path, b"one\r\n\xff\xfe\ntwo").expect("a file");
        let lines: Vec<String> = LogFile::new(&path).lines().expect("a log").collect();
        assert_eq!(lines, ["one", "\u{fffd}\u{fffd}", "two"]);
    }
}
