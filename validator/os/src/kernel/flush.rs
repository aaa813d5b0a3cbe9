//! Flushing many files at once.

use super::{Backend as _, System};
use std::{fs::File, io};

/// Sends a file to the drive, which may keep it in its cache until the next [`File::sync_all`] of any file. On macOS,
/// emptying that cache takes milliseconds, so a batch of files should do it only once.
///
/// # Errors
/// If the disk fails.
pub fn send_to_drive(file: &File) -> io::Result<()> {
    System::send_to_drive(file)
}
