//! Whether this process waits for the disk.
//!
//! The database syncs its files while it holds locks that readers and writers need, and has no setting against that.
//! Where surviving the death of the process is enough, `fsync` and `fdatasync` therefore return at once: a program may
//! replace these functions of the C library with its own, and Rust's library calls whichever is there. On systems other
//! than Linux the process always waits for the disk.
#![allow(unsafe_code)]

use std::{
    fs::File,
    io,
    sync::atomic::{AtomicBool, Ordering},
};

/// Set if it is left to the operating system when written data reaches the disk.
static LEFT: AtomicBool = AtomicBool::new(false);

/// After this call, nothing in this process waits for the disk except [`sync`].
pub fn leave_to_system() {
    LEFT.store(cfg!(target_os = "linux"), Ordering::Release);
}

/// Whether it is left to the operating system when written data reaches the disk.
#[must_use]
pub fn is_left_to_system() -> bool {
    LEFT.load(Ordering::Acquire)
}

/// Waits until a file's content is on disk, even after [`leave_to_system`].
///
/// # Errors
/// If the disk fails.
pub fn sync(file: &File) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    {
        let done = linux::FSYNC.call(std::os::fd::AsRawFd::as_raw_fd(file));
        if done == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
    }
    #[cfg(not(target_os = "linux"))]
    file.sync_all()
}

#[cfg(target_os = "linux")]
mod linux {
    use std::{
        ffi::{CStr, c_int, c_long},
        sync::OnceLock,
    };

    type Function = unsafe extern "C" fn(c_int) -> c_int;

    /// A function of the C library that is replaced here.
    pub(crate) struct Hidden {
        name: &'static CStr,
        number: c_long,
        found: OnceLock<Option<Function>>,
    }

    pub(crate) static FSYNC: Hidden = Hidden::new(c"fsync", libc::SYS_fsync);
    static FDATASYNC: Hidden = Hidden::new(c"fdatasync", libc::SYS_fdatasync);

    impl Hidden {
        const fn new(name: &'static CStr, number: c_long) -> Self {
            Self { name, number, found: OnceLock::new() }
        }

        /// Calls it, or the system directly if there is no C library beside the program.
        pub fn call(&self, file: c_int) -> c_int {
            let found = self.found.get_or_init(|| {
                // SAFETY: the name ends with a zero, and what the next library has under it takes and returns an `int`,
                // as POSIX says.
                unsafe {
                    let next = libc::dlsym(libc::RTLD_NEXT, self.name.as_ptr());
                    (!next.is_null()).then(|| std::mem::transmute::<*mut libc::c_void, Function>(next))
                }
            });
            // SAFETY: both take any number; one that is no open file is an error.
            unsafe {
                match found {
                    Some(function) => function(file),
                    None => c_int::try_from(libc::syscall(self.number, file)).unwrap_or(-1),
                }
            }
        }
    }

    /// Replaces the C library's function.
    #[unsafe(no_mangle)]
    extern "C" fn fsync(file: c_int) -> c_int {
        if super::is_left_to_system() { 0 } else { FSYNC.call(file) }
    }

    /// Replaces the C library's function.
    #[unsafe(no_mangle)]
    extern "C" fn fdatasync(file: c_int) -> c_int {
        if super::is_left_to_system() { 0 } else { FDATASYNC.call(file) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A pipe cannot be synced: the system says so whenever it is asked to.
    #[cfg(target_os = "linux")]
    #[test]
    fn what_is_left_to_the_system_is_not_waited_for_but_where_that_is_wanted() {
        let (_reader, writer) = io::pipe().expect("a pipe");
        let pipe = File::from(std::os::fd::OwnedFd::from(writer));
        assert!(pipe.sync_all().is_err() && pipe.sync_data().is_err() && sync(&pipe).is_err());
        leave_to_system();
        assert!(is_left_to_system());
        pipe.sync_all().expect("not asked");
        pipe.sync_data().expect("not asked");
        assert!(sync(&pipe).is_err());
        sync(&tempfile::tempfile().expect("a file")).expect("on disk");
    }
}
