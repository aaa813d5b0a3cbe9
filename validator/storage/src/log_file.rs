//! A log file of bounded size: a full one is moved aside, and replaces the one that was moved aside before.
//!
//! Another program may rotate it too, as logrotate does, and its archives have the same names as ours. So a hidden file
//! beside the log holds the fingerprint of the one archive that we may replace.

use crate::{
    files::{self, FileError},
    unflushed,
};
use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::mpsc,
    time::Duration,
};
use sundog_os::signals::ReopenSignal;
use xxhash_rust::xxh3::xxh3_64;

/// The size at which a log is moved aside: six hours of a node with slots of 400 ms. Both files together are a few
/// percent of such a node's ledger.
pub const DEFAULT_MIB: u32 = 32;
/// How often the file is checked. A node under load writes a few megabytes in between.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The log of a process.
#[derive(Clone, Debug)]
pub struct LogFile {
    path: PathBuf,
    bytes_max: u64,
}

impl LogFile {
    pub fn new(path: &Path) -> Self {
        Self {
            path: path.into(),
            bytes_max: u64::from(DEFAULT_MIB) << 20,
        }
    }

    /// The file for the older lines: `FILE.1`, or the next number that no other program uses.
    pub fn older(&self) -> PathBuf {
        let ours = files::read_head(&self.fingerprint_file());
        let mut archives = (1_u64..).map(|number| self.path.with_added_extension(number.to_string()));
        let is_free = |archive: &PathBuf| !files::has_content(archive) || fingerprint(archive).as_bytes() == ours;
        archives.find(is_free).expect("a directory has finitely many files")
    }

    /// The files that make up this log.
    pub fn files(&self) -> [PathBuf; 3] {
        [self.path.clone(), self.older(), self.fingerprint_file()]
    }

    fn fingerprint_file(&self) -> PathBuf {
        let name = self.path.file_name().unwrap_or_default().display();
        self.path.with_file_name(format!(".{name}.rotated"))
    }

    /// Sets the size at which the file is moved aside. With 0, it never is.
    #[must_use]
    pub fn rotating_at(self, mib: u32) -> Self {
        Self {
            bytes_max: if mib == 0 { u64::MAX } else { u64::from(mib) << 20 },
            ..self
        }
    }

    /// Redirects this process's standard error to the file, for as long as the process lives.
    pub fn take_stderr(self) -> Result<(), FileError> {
        self.keep_open(|file| sundog_os::kernel::stdio::redirect_stderr(&file))
    }

    /// Opens the file for `write_to`, and again whenever it is full, has been moved, or SIGUSR1 arrives.
    pub fn keep_open(self, write_to: impl Fn(File) -> io::Result<()> + Send + 'static) -> Result<(), FileError> {
        if let Some(directory) = self.path.parent() {
            files::make_directory(directory)?;
        }
        let refused = |source| FileError::Io {
            path: self.path.clone(),
            source,
        };
        let mut opened = self.open().map_err(refused)?;
        opened.try_clone().and_then(&write_to).map_err(refused)?;

        let log = self.clone();
        let (listening, is_listening) = mpsc::sync_channel(1);
        let follow = move || {
            // The signal has a runtime of its own, which cannot be created within the caller's.
            let mut signal = match ReopenSignal::listen() {
                Ok(signal) => signal,
                Err(error) => return drop(listening.send(Err(error))),
            };
            let _ = listening.send(Ok(()));
            loop {
                let is_asked = signal.wait(LOOK_EVERY);
                // A disk that refuses may accept later; until then the log continues in the same file.
                if let Ok(Some(file)) = log.turn(&opened, is_asked)
                    && file.try_clone().and_then(&write_to).is_ok()
                {
                    opened = file;
                }
            }
        };
        std::thread::Builder::new()
            .name("log".into())
            .spawn(follow)
            .map_err(refused)?;
        is_listening.recv().unwrap_or(Ok(())).map_err(refused)
    }

    fn open(&self) -> io::Result<File> {
        File::options().create(true).append(true).open(&self.path)
    }

    /// Returns the file to write to instead of `opened`, if there is one. A full file is moved aside first.
    fn turn(&self, opened: &File, is_asked: bool) -> io::Result<Option<File>> {
        let opened = opened.metadata()?;
        let is_in_place = fs::metadata(&self.path).is_ok_and(|at| (at.dev(), at.ino()) == (opened.dev(), opened.ino()));
        if is_in_place && opened.len() > self.bytes_max {
            let older = self.older();
            fs::rename(&self.path, &older)?;
            // Without the fingerprint, the next archive only takes another number.
            let _ = unflushed::write_whole(&self.fingerprint_file(), fingerprint(&older).as_bytes());
        } else if is_in_place && !is_asked {
            return Ok(None);
        }
        self.open().map(Some)
    }

    /// The lines of both files, oldest first. Invalid UTF-8 in them is replaced.
    pub fn lines(&self) -> io::Result<impl Iterator<Item = String> + use<>> {
        let now = File::open(&self.path)?;
        let files = File::open(self.older()).into_iter().chain([now]);
        Ok(files
            .flat_map(|file| BufReader::new(file).split(b'\n').map_while(Result::ok))
            .map(|mut line| {
                if line.last() == Some(&b'\r') {
                    line.pop();
                }
                String::from_utf8_lossy(&line).into_owned()
            }))
    }
}

/// Identifies a log by its first lines, which have timestamps and never change.
fn fingerprint(log: &Path) -> String {
    format!("{:016x}\n", xxh3_64(&files::read_head(log)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    #[test]
    fn a_log_that_is_full_is_put_aside_and_read_across_the_cut() {
        let directory = tempfile::tempdir().expect("a directory");
        let log = LogFile {
            bytes_max: 5_000,
            ..LogFile::new(&directory.path().join("validator.log"))
        };
        assert!(log.lines().is_err(), "there is none yet");
        let mut file = log.open().expect("a file");
        for number in 0..100 {
            writeln!(file, "line {number:>400}").expect("room");
            if let Some(next) = log.turn(&file, false).expect("it may be renamed") {
                // What is written between the two steps is not lost.
                writeln!(file, "late {number}").expect("room");
                file = next;
            }
        }
        let size = |path: &Path| fs::metadata(path).expect("it is there").len();
        assert!(
            size(&log.path) <= 5_500 && size(&log.older()) <= 5_500,
            "neither grows on"
        );
        let lines: Vec<String> = log.lines().expect("both").collect();
        assert!(lines.last().is_some_and(|last| last.ends_with(" 99")));
        assert!(lines.len() > 13, "more than one file holds: {lines:?}");
        let numbers = |word: &str| {
            let numbers = lines
                .iter()
                .filter_map(|line| line.strip_prefix(word)?.trim().parse::<u32>().ok());
            numbers.collect::<Vec<_>>()
        };
        assert!(
            numbers("line").windows(2).all(|pair| pair[0] + 1 == pair[1]),
            "none is missing: {lines:?}"
        );
        assert_eq!(numbers("late").len(), 1);
    }

    #[test]
    fn rotation_replaces_only_the_archive_that_it_made() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = |name: &str| directory.path().join(name);
        let log = LogFile {
            bytes_max: 1,
            ..LogFile::new(&path("validator.log"))
        };
        fs::write(path("validator.log.1"), "logrotate's").expect("a file");

        for text in ["first", "second"] {
            fs::write(&log.path, text).expect("a file");
            log.turn(&log.open().expect("a file"), false)
                .expect("it may be renamed");
            let read = |name| fs::read_to_string(path(name)).ok();
            let archives = ["validator.log.1", "validator.log.2", "validator.log.3"].map(read);
            assert_eq!(archives, [Some("logrotate's".to_owned()), Some(text.to_owned()), None]);
        }
    }

    #[test]
    fn a_line_that_is_no_text_hides_no_other() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("validator.log");
        fs::write(&path, b"one\r\n\xff\xfe\ntwo").expect("a file");
        let lines: Vec<String> = LogFile::new(&path).lines().expect("a log").collect();
        assert_eq!(lines, ["one", "\u{fffd}\u{fffd}", "two"]);
    }

    #[test]
    fn a_log_is_opened_again_on_request_and_once_it_is_moved_or_replaced() {
        let directory = tempfile::tempdir().expect("a directory");
        let log = LogFile::new(&directory.path().join("validator.log")).rotating_at(0);
        let reopens = |file: &File, is_asked| log.turn(file, is_asked).expect("it can be opened").is_some();

        let first = log.open().expect("a file");
        first.set_len(1 << 30).expect("a sparse file");
        assert!(!reopens(&first, false) && reopens(&first, true));
        assert!(!log.older().exists(), "it is never full");

        fs::rename(&log.path, directory.path().join("yesterday")).expect("it is ours");
        assert!(reopens(&first, false) && log.path.exists());
        assert!(reopens(&first, false), "another file has its name now");
    }
}
