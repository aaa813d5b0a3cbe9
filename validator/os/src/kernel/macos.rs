//! The macOS backend: `sysinfo` and quality-of-service classes.
#![allow(unsafe_code)]

use super::Backend;
use std::{fs::File, io, os::fd::AsRawFd as _, path::PathBuf, process::Command};
use sysinfo::{Pid, Process, ProcessRefreshKind, ProcessStatus, ProcessesToUpdate, System};

pub(crate) struct MacOs;

fn inspect<T>(pid: u32, read: impl FnOnce(&Process) -> T) -> Option<T> {
    let pid = Pid::from_u32(pid);
    let mut system = System::new();
    let wanted = ProcessRefreshKind::nothing().with_cpu().with_memory();
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), true, wanted);
    system.process(pid).map(read)
}

impl Backend for MacOs {
    const SIGNALS_PARENT_DEATH: bool = false;

    fn cpu_seconds(pid: u32) -> Option<f64> {
        inspect(pid, |process| process.accumulated_cpu_time() as f64 / 1_000.0)
    }

    fn memory_bytes(pid: u32) -> Option<u64> {
        inspect(pid, Process::memory)
    }

    fn machine_bytes() -> Option<u64> {
        let mut system = System::new();
        system.refresh_memory();
        Some(system.total_memory())
    }

    fn load_average() -> Option<(f64, usize)> {
        Some((
            System::load_average().one,
            std::thread::available_parallelism().ok()?.get(),
        ))
    }

    fn is_running(pid: u32) -> bool {
        inspect(pid, Process::status).is_some_and(|status| status != ProcessStatus::Zombie)
    }

    fn is_awake(pid: u32) -> bool {
        inspect(pid, Process::status)
            .is_some_and(|status| !matches!(status, ProcessStatus::Zombie | ProcessStatus::Stop))
    }

    fn memory_directory() -> PathBuf {
        std::env::temp_dir()
    }

    fn send_to_drive(file: &File) -> io::Result<()> {
        // SAFETY: the descriptor stays open while `file` is borrowed.
        if unsafe { libc::fsync(file.as_raw_fd()) } == 0 {
            Ok(())
        } else {
            Err(io::Error::last_os_error())
        }
    }

    fn lower_thread_priority() {
        // SAFETY: the call takes two plain values and affects only the calling thread.
        unsafe {
            libc::pthread_set_qos_class_self_np(libc::qos_class_t::QOS_CLASS_UTILITY, 0);
        }
    }

    /// macOS has no parent-death signal. A [`super::parent::Watchdog`] does this job.
    fn end_with_parent(_command: &mut Command) {}

    /// `launchd` adopts orphans, which orphans their process group, and the kernel then resumes its stopped members.
    fn continue_without_parent() {}
}
