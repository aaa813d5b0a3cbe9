//! Reads the files of a user's project, which only add detail to a report.

use std::{fs, path::Path};

/// The largest file. A program with debug information has tens of megabytes.
pub(crate) const BYTES_MAX: u64 = 512 << 20;

/// A file's content. It is empty if the file is missing, is no regular file, or is too large.
pub(crate) fn read(path: impl AsRef<Path>) -> Vec<u8> {
    let fits = fs::metadata(&path).is_ok_and(|metadata| metadata.is_file() && metadata.len() <= BYTES_MAX);
    if fits {
        fs::read(path).unwrap_or_default()
    } else {
        Vec::new()
    }
}
