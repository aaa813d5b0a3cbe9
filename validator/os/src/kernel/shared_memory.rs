//! Words of memory that the processes of one user share, and find by a name.
//!
//! Each name is a file in a private directory. Every user of a file holds a shared lock on it, so the next process to come
//! can tell which files were left behind, and remove them.
#![allow(unsafe_code)]

use super::{Backend as _, System};
use std::{
    fs::{self, DirBuilder, File},
    io::{self, Write as _},
    os::{
        fd::AsRawFd as _,
        unix::fs::{DirBuilderExt as _, MetadataExt as _},
    },
    path::Path,
    ptr::{self, NonNull},
    sync::atomic::AtomicU64,
};

/// The permissions of the directory: only its owner has any.
const PRIVATE: u32 = 0o700;

/// A mapping of a shared file.
pub struct SharedWords {
    start: NonNull<AtomicU64>,
    count: usize,
    /// Holds the shared lock.
    _file: File,
}

// SAFETY: the memory is reached only as atomics, and any thread may unmap it.
unsafe impl Send for SharedWords {}
// SAFETY: as above.
unsafe impl Sync for SharedWords {}

impl SharedWords {
    /// Maps `count` words. They are zero if no running process has them.
    ///
    /// # Errors
    /// If the directory cannot be made, is open to other users, or is full. The message names it.
    pub fn open(name: &str, count: usize) -> io::Result<Self> {
        let user = rustix::process::geteuid().as_raw();
        let directory = System::memory_directory().join(format!("sundog-{user}"));
        Self::open_in(&directory, name, count)
            .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", directory.display())))
    }

    fn open_in(directory: &Path, name: &str, count: usize) -> io::Result<Self> {
        make_private_directory(directory)?;
        // This keeps others from removing our file before we have locked it.
        let directory_lock = File::open(directory)?;
        directory_lock.lock()?;
        remove_unused_files(directory)?;

        let mut file = File::options()
            .read(true)
            .append(true)
            .create(true)
            .open(directory.join(name))?;
        file.lock_shared()?;
        // A hole in a full file system would fail only when it is written, and with SIGBUS.
        let bytes = count * size_of::<AtomicU64>();
        let missing = bytes.saturating_sub(file.metadata()?.len() as usize);
        file.write_all(&vec![0; missing])?;

        let protection = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: the kernel chooses the address, so the mapping replaces nothing.
        let address = unsafe {
            libc::mmap(
                ptr::null_mut(),
                bytes,
                protection,
                libc::MAP_SHARED,
                file.as_raw_fd(),
                0,
            )
        };
        match NonNull::new(address.cast()) {
            Some(start) if address != libc::MAP_FAILED => Ok(Self {
                start,
                count,
                _file: file,
            }),
            _ => Err(io::Error::last_os_error()),
        }
    }
}

impl AsRef<[AtomicU64]> for SharedWords {
    fn as_ref(&self) -> &[AtomicU64] {
        // SAFETY: the mapping is aligned to a page, has `count` words, and lasts as long as `self`. Any bits are a valid
        // `AtomicU64`. Only this user can reach the file, and this module never shortens it.
        unsafe { std::slice::from_raw_parts(self.start.as_ptr(), self.count) }
    }
}

impl Drop for SharedWords {
    fn drop(&mut self) {
        // SAFETY: this is the mapping of `open_in`, and no borrow of it is left.
        unsafe { libc::munmap(self.start.as_ptr().cast(), self.count * size_of::<AtomicU64>()) };
    }
}

/// Anybody can create files beside the directory, so one that exists may be another user's, or a link.
fn make_private_directory(directory: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(PRIVATE).create(directory)?;

    let found = fs::symlink_metadata(directory)?;
    let is_ours = found.is_dir() && found.uid() == rustix::process::geteuid().as_raw();
    if !is_ours || found.mode() & 0o777 != PRIVATE {
        return Err(io::Error::other(
            "it is not a private directory of this user; remove it",
        ));
    }
    Ok(())
}

fn remove_unused_files(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if File::open(&path)?.try_lock().is_ok() {
            fs::remove_file(&path)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{os::unix::fs::PermissionsExt as _, sync::atomic::Ordering::SeqCst};

    #[test]
    fn words_are_shared_by_name_and_start_at_zero_if_no_process_has_them() {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("words");
        let open = |name| SharedWords::open_in(&directory, name, 3).unwrap();
        let last_word = |words: &SharedWords| words.as_ref()[2].load(SeqCst);

        let first = open("one");
        first.as_ref()[2].store(7, SeqCst);
        assert_eq!([last_word(&open("one")), last_word(&open("other"))], [7, 0]);

        fs::write(directory.join("left behind"), [1; 24]).unwrap();
        assert_eq!(last_word(&open("left behind")), 0);
    }

    #[test]
    fn a_link_or_a_directory_that_others_can_enter_is_refused() {
        let parent = tempfile::tempdir().unwrap();
        let [private, link, open] = ["private", "link", "open"].map(|name| parent.path().join(name));
        make_private_directory(&private).unwrap();
        std::os::unix::fs::symlink(&private, &link).unwrap();
        fs::create_dir(&open).unwrap();
        fs::set_permissions(&open, fs::Permissions::from_mode(0o777)).unwrap();

        for directory in [link, open] {
            let error = SharedWords::open_in(&directory, "one", 1).err().unwrap();
            assert!(error.to_string().contains("not a private directory"), "{error}");
        }
    }
}
