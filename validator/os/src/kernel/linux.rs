//! The Linux backend: `/proc`, `prctl` and per-thread niceness.
#![allow(unsafe_code)]

use super::Backend;
use rustix::{
    param::page_size,
    process::{Pid, Signal, getpid, getpriority_process, set_parent_process_death_signal, setpriority_process},
};
use std::{
    fs, io,
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::Command,
};

/// A thread this much nicer has half the weight of a normal one. It yields to every process on the machine, not only to
/// our other threads, so a larger value lets a busy test runner starve RPC.
const NICER: i32 = 3;
/// A background thread has a sixth of the weight, so it still progresses on a saturated machine.
const BACKGROUND_NICER: i32 = 8;

pub(crate) struct Linux;

/// The fields of `/proc/PID/stat` after the name, which may itself contain spaces and parentheses.
fn stat(pid: u32) -> Option<Vec<String>> {
    let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    Some(text.rsplit_once(')')?.1.split_whitespace().map(str::to_owned).collect())
}

/// The lowest memory limit in bytes of the cgroups that `groups`, the text of `/proc/PID/cgroup`, names under `mount`.
fn cgroup_memory_limit(mount: &Path, groups: &str) -> Option<u64> {
    let mut limits = Vec::new();
    for line in groups.lines() {
        let (root, file, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => (mount.to_owned(), "memory.max", group),
            [_, "memory", group] => (mount.join("memory"), "memory.limit_in_bytes", group),
            _ => continue,
        };

        // A parent's limit applies too. A container may also have its own group mounted as the root.
        for ancestor in Path::new(group.trim_start_matches('/')).ancestors() {
            let text = fs::read_to_string(root.join(ancestor).join(file)).unwrap_or_default();
            // A group without a limit has the word `max`.
            if let Ok(limit) = text.trim().parse::<u64>() {
                limits.push(limit);
            }
        }
    }
    limits.into_iter().min()
}

impl Backend for Linux {
    const SIGNALS_PARENT_DEATH: bool = true;

    fn cpu_seconds(pid: u32) -> Option<f64> {
        // Numbers that no process has can name the caller's own clock.
        fs::metadata(format!("/proc/{pid}")).ok()?;

        // This clock counts nanoseconds, where `/proc` counts hundredths of a second.
        let mut clock = 0;
        let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
        // SAFETY: each pointer is valid for the one write that its call makes.
        let is_read = unsafe {
            libc::clock_getcpuclockid(pid.cast_signed(), &raw mut clock) == 0
                && libc::clock_gettime(clock, &raw mut time) == 0
        };
        is_read.then(|| time.tv_sec as f64 + time.tv_nsec as f64 / 1e9)
    }

    fn memory_bytes(pid: u32) -> Option<u64> {
        let statm = fs::read_to_string(format!("/proc/{pid}/statm")).ok()?;
        let pages: u64 = statm.split_whitespace().nth(1)?.parse().ok()?;
        Some(pages * page_size() as u64)
    }

    fn machine_bytes() -> Option<u64> {
        let text = fs::read_to_string("/proc/meminfo").ok()?;
        let kibibytes: u64 = text
            .strip_prefix("MemTotal:")?
            .split_whitespace()
            .next()?
            .parse()
            .ok()?;
        let physical = kibibytes * 1_024;

        // In a container, that file describes the host.
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        Some(cgroup_memory_limit(Path::new("/sys/fs/cgroup"), &groups).map_or(physical, |limit| limit.min(physical)))
    }

    fn load_average() -> Option<(f64, usize)> {
        let load = fs::read_to_string("/proc/loadavg")
            .ok()?
            .split_whitespace()
            .next()?
            .parse()
            .ok()?;
        // A container sees the load of the whole host, so its own CPU quota is the wrong measure.
        let stat = fs::read_to_string("/proc/stat").ok()?;
        let cpus = stat
            .lines()
            .filter(|line| line.starts_with("cpu") && !line.starts_with("cpu "))
            .count();
        (cpus > 0).then_some((load, cpus))
    }

    fn is_running(pid: u32) -> bool {
        stat(pid).is_some_and(|fields| fields.first().is_some_and(|state| state != "Z" && state != "X"))
    }

    fn is_awake(pid: u32) -> bool {
        let is_idle = |state: &String| matches!(state.as_str(), "Z" | "X" | "T" | "t");
        stat(pid).is_some_and(|fields| fields.first().is_some_and(|state| !is_idle(state)))
    }

    fn memory_directory() -> PathBuf {
        PathBuf::from("/dev/shm")
    }

    fn send_to_drive(file: &fs::File) -> io::Result<()> {
        file.sync_all()
    }

    fn lower_thread_priority() {
        // The process id names the main thread, and `None` the calling one. Threads inherit their creator's niceness,
        // so an increment would add up whenever one RPC thread spawns another.
        if let Ok(main) = getpriority_process(Some(getpid())) {
            let _ = setpriority_process(None, main + NICER);
        }
    }

    fn move_to_background(thread_name: &str) {
        let Ok(main) = getpriority_process(Some(getpid())) else {
            return;
        };
        for id in thread_ids() {
            let name = fs::read_to_string(format!("/proc/self/task/{id}/comm"));
            if name.is_ok_and(|name| name.trim_end() == thread_name)
                && let Some(id) = Pid::from_raw(id)
            {
                let _ = setpriority_process(Some(id), main + BACKGROUND_NICER);
            }
        }
    }

    fn end_with_parent(command: &mut Command) {
        // SAFETY: between fork and exec the closure makes one system call, and allocates nothing.
        unsafe {
            command.pre_exec(|| Ok(set_parent_process_death_signal(Some(Signal::KILL))?));
        }
    }

    fn continue_without_parent() {
        // The parent may have asked for SIGKILL instead.
        if let Ok(None) = rustix::process::parent_process_death_signal() {
            let _ = set_parent_process_death_signal(Some(Signal::CONT));
        }
    }
}

/// The threads of this process. The kernel leaves some out of a listing if another thread exits meanwhile, so this lists
/// them until two listings agree.
fn thread_ids() -> Vec<i32> {
    const LISTINGS_MAX: usize = 8;

    let mut ids = Vec::new();
    for _ in 0..LISTINGS_MAX {
        let entries = fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
        let listed = entries
            .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
            .collect();
        if std::mem::replace(&mut ids, listed) == ids {
            break;
        }
    }
    ids
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_memory_limit_is_the_lowest_of_a_cgroup_and_its_parents_in_either_version() {
        let mount = tempfile::tempdir().expect("a directory");
        for (file, text) in [
            ("pod/memory.max", "4096\n"),
            ("pod/container/memory.max", "max\n"),
            ("pod/small/memory.max", "1024\n"),
            ("memory/memory.limit_in_bytes", "2048\n"),
        ] {
            let path = mount.path().join(file);
            fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
            fs::write(path, text).expect("a file");
        }

        let limit = |groups| cgroup_memory_limit(mount.path(), groups);
        assert_eq!(limit("0::/pod/container\n"), Some(4_096));
        assert_eq!(limit("0::/pod/small\n"), Some(1_024));
        assert_eq!(limit("4:memory:/docker/abc\n1:cpu:/pod\n0::/\n"), Some(2_048));
        assert_eq!(limit("0::/\n"), None);
    }

    /// The niceness of the calling thread: the seventeenth field behind the name in its `stat`.
    fn niceness() -> i64 {
        let stat = std::fs::read_to_string("/proc/thread-self/stat").expect("Linux has it");
        let (_, fields) = stat.rsplit_once(") ").expect("a name in brackets");
        fields
            .split(' ')
            .nth(16)
            .and_then(|field| field.parse().ok())
            .expect("a number")
    }

    #[test]
    fn a_thread_spawned_by_a_low_priority_thread_is_not_lowered_again() {
        let child = || {
            Linux::lower_thread_priority();
            niceness()
        };
        let parent = std::thread::spawn(move || {
            Linux::lower_thread_priority();
            std::thread::spawn(child).join().expect("it ends")
        });
        assert_eq!(parent.join().expect("it ends"), (niceness() + i64::from(NICER)).min(19));
    }

    #[test]
    fn only_threads_with_the_given_name_move_to_the_background() {
        let niceness_of = |name: &str| {
            let thread = std::thread::Builder::new().name(name.into()).spawn(|| {
                Linux::move_to_background("chores");
                niceness()
            });
            thread.expect("it starts").join().expect("it ends")
        };
        assert_eq!(
            niceness_of("chores"),
            (niceness() + i64::from(BACKGROUND_NICER)).min(19)
        );
        assert_eq!(niceness_of("chores-2"), niceness());
    }

    #[test]
    fn a_thread_gives_way_and_the_others_do_not() {
        let before = niceness();
        let inside = std::thread::spawn(|| {
            Linux::lower_thread_priority();
            niceness()
        });
        assert_eq!(inside.join().expect("it ends"), (before + i64::from(NICER)).min(19));
        assert_eq!(niceness(), before);
    }

    #[test]
    fn a_process_ends_with_the_thread_that_started_it() {
        let started = std::thread::spawn(|| {
            let mut command = Command::new("sleep");
            Linux::end_with_parent(command.arg("600"));
            command.spawn().expect("there is `sleep`")
        });
        let status = started.join().expect("no panic").wait().expect("it is ours");
        assert_eq!(
            std::os::unix::process::ExitStatusExt::signal(&status),
            Some(Signal::KILL.as_raw())
        );
    }

    #[test]
    fn the_end_of_the_parent_continues_this_process() {
        Linux::continue_without_parent();
        assert_eq!(rustix::process::parent_process_death_signal(), Ok(Some(Signal::CONT)));
    }
}
