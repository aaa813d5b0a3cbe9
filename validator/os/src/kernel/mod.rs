//! System calls. Portable ones go through `rustix`; the rest have one backend for each operating system.

pub mod children;
pub(crate) mod disposition;
pub mod flush;
pub mod handles;
#[cfg(target_os = "linux")]
pub mod init;
#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;
pub mod memory;
pub mod parent;
pub mod priority;
pub mod process;
pub mod shared_memory;
pub mod stdio;
pub mod thread;
mod uptime;

pub use uptime::uptime_us;

#[cfg(target_os = "linux")]
pub(crate) use linux::Linux as System;
#[cfg(target_os = "macos")]
pub(crate) use macos::MacOs as System;

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
compile_error!("Sundog runs on Linux and macOS; on Windows, use WSL 2");

use std::{fs::File, io, path::PathBuf, process::Command};

/// The name of this machine, or of its container.
#[must_use]
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// What each operating system does in its own way.
pub(crate) trait Backend {
    /// Whether [`Self::end_with_parent`] has an effect.
    const SIGNALS_PARENT_DEATH: bool;

    /// User and system CPU time of a process, in seconds.
    fn cpu_seconds(pid: u32) -> Option<f64>;

    /// Resident memory of a process.
    fn memory_bytes(pid: u32) -> Option<u64>;

    /// Physical memory of the machine.
    fn machine_bytes() -> Option<u64>;

    /// The load average of the last minute, and the number of CPUs that it applies to.
    fn load_average() -> Option<(f64, usize)>;

    /// Whether a process exists and is not a zombie.
    fn is_running(pid: u32) -> bool;

    /// Whether it is not stopped by a signal or a debugger either.
    fn is_awake(pid: u32) -> bool;

    /// A directory for small files that processes map. It is in memory if the system has such a one.
    fn memory_directory() -> PathBuf;

    /// Calls `fsync`.
    fn send_to_drive(file: &File) -> io::Result<()>;

    /// Lowers the scheduling priority of the calling thread.
    fn lower_thread_priority();

    /// Lowers the priority of this process's threads with this name even more, if the system allows that.
    fn move_to_background(_thread_name: &str) {}

    /// Asks the kernel to kill the command's process when the calling thread ends.
    fn end_with_parent(command: &mut Command);

    /// Asks the kernel to resume this process if it is stopped when its parent ends.
    fn continue_without_parent();
}
