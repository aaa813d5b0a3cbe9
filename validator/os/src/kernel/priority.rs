//! Threads that give way to others.
#![allow(unsafe_code)]

/// How much the niceness of a thread rises: it then gets a tenth of a processor that another thread wants, too.
#[cfg(target_os = "linux")]
const NICER: libc::c_int = 10;

/// Makes the calling thread give way to others. Does nothing on systems that can do this only for whole processes.
///
/// The new niceness is relative to the main thread's. Threads inherit their creator's, so an increment would add up
/// whenever one RPC thread spawns another.
pub fn give_way() {
    #[cfg(target_os = "linux")]
    {
        // SAFETY: both calls take only numbers. On Linux the process id names the main thread, and 0 the calling one.
        unsafe {
            let main = libc::getpriority(libc::PRIO_PROCESS, std::process::id());
            libc::setpriority(libc::PRIO_PROCESS, 0, main + NICER);
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    /// The niceness of the calling thread: the seventeenth field behind the name in its `stat`.
    fn niceness() -> i64 {
        let stat = std::fs::read_to_string("/proc/thread-self/stat").expect("Linux has it");
        let (_, fields) = stat.rsplit_once(") ").expect("a name in brackets");
        fields.split(' ').nth(16).and_then(|field| field.parse().ok()).expect("a number")
    }

    #[test]
    fn a_thread_spawned_by_a_low_priority_thread_is_not_lowered_again() {
        let child = || {
            give_way();
            niceness()
        };
        let parent = std::thread::spawn(move || {
            give_way();
            std::thread::spawn(child).join().expect("it ends")
        });
        assert_eq!(parent.join().expect("it ends"), (niceness() + i64::from(NICER)).min(19));
    }

    #[test]
    fn a_thread_gives_way_and_the_others_do_not() {
        let before = niceness();
        let inside = std::thread::spawn(|| {
            give_way();
            niceness()
        });
        assert_eq!(inside.join().expect("it ends"), (before + i64::from(NICER)).min(19));
        assert_eq!(niceness(), before);
    }
}
