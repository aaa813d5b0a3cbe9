//! The released switch for a whole process. Durability is now a setting of each store and tower file.

use std::{
    fs::File,
    io,
    sync::atomic::{AtomicBool, Ordering},
};

static LEFT: AtomicBool = AtomicBool::new(false);

/// Stores and tower files that are opened after this call do not wait for the disk.
#[deprecated(note = "use `sundog_storage::durability::Durability`")]
pub fn leave_to_system() {
    LEFT.store(true, Ordering::Release);
}

/// Whether [`leave_to_system`] was called.
#[deprecated(note = "use `sundog_storage::durability::Durability`")]
#[must_use]
pub fn is_left_to_system() -> bool {
    !waits_for_disk()
}

/// Whether writes wait for the disk by default.
#[doc(hidden)]
#[must_use]
pub fn waits_for_disk() -> bool {
    !LEFT.load(Ordering::Acquire)
}

/// Waits until a file's content is on disk.
///
/// # Errors
/// If the disk fails.
#[deprecated(note = "use `File::sync_all`")]
pub fn sync(file: &File) -> io::Result<()> {
    file.sync_all()
}
