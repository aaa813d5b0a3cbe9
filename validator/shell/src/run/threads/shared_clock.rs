//! Connects the node's thread to the [`MachineClock`] that it shares with the other nodes of its chain on this machine.

use std::{io, num::NonZeroU64, sync::Arc, time::Duration};
use sundog_node::machine_clock::{MachineClock, TABLE_WORDS};
use sundog_os::kernel::{process, shared_memory::SharedWords, uptime_us};
use sundog_types::{Hash, Now};

/// How long a process that was seen awake still counts as that. Asking takes a system call or more, and a busy node reads
/// the clock thousands of times a second.
const AWAKE_FOR_US: u64 = 10_000;
/// The most processes that are remembered as awake. Any others are asked about each time.
const AWAKE_MAX: usize = 64;

pub(crate) struct SharedClock {
    clock: MachineClock,
    awake: AwakeProcesses,
}

/// The overdue processes that were awake at or after `since_us`.
#[derive(Default)]
struct AwakeProcesses {
    ids: Vec<u64>,
    since_us: u64,
}

impl SharedClock {
    /// Joins the clock of the chain with this genesis hash.
    pub(crate) fn join(genesis: &Hash) -> io::Result<Self> {
        // Each layout of the table needs a name of its own, because the nodes of a cluster may be different builds.
        let table = SharedWords::open(&format!("clock-1-{genesis}"), TABLE_WORDS)?;
        let owner = NonZeroU64::new(std::process::id().into()).expect("no process has the id 0");
        let has_ended = |id| !u32::try_from(id).is_ok_and(process::is_running);
        Ok(Self {
            clock: MachineClock::join(Arc::new(table), owner, has_ended),
            awake: AwakeProcesses::default(),
        })
    }

    /// How long the clock has been stopped since the last call.
    pub(crate) fn take_stopped(&mut self) -> Duration {
        let now_us = uptime_us();
        self.clock.take_stopped(now_us, |id| self.awake.has(id, now_us))
    }

    /// Makes the clock stop at `from`. Both that and `now` are times of this process's own clock.
    pub(crate) fn stop_at(&mut self, now: Now, from: Option<Now>) {
        let now_us = uptime_us();
        let from_us = from.map(|from| (now_us + from.mono_us).saturating_sub(now.mono_us));
        self.clock.stop_at(now_us, from_us, |id| self.awake.has(id, now_us));
    }
}

impl AwakeProcesses {
    fn has(&mut self, id: u64, now_us: u64) -> bool {
        if now_us - self.since_us > AWAKE_FOR_US {
            self.ids.clear();
            self.since_us = now_us;
        }
        if self.ids.contains(&id) {
            return true;
        }

        let is_awake = u32::try_from(id).is_ok_and(process::is_awake);
        if is_awake && self.ids.len() < AWAKE_MAX {
            self.ids.push(id);
        }
        is_awake
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_asked_about_again_after_a_moment_and_only_so_many_are_remembered() {
        let ours = u64::from(std::process::id());
        let ended = u64::MAX;
        let mut awake = AwakeProcesses {
            ids: vec![ended; AWAKE_MAX],
            since_us: 0,
        };
        assert!(awake.has(ours, 1) && awake.has(ended, AWAKE_FOR_US));
        assert_eq!(awake.ids.len(), AWAKE_MAX);

        assert!(!awake.has(ended, AWAKE_FOR_US + 1) && awake.has(ours, AWAKE_FOR_US + 1));
        assert_eq!(awake.ids, [ours]);
    }
}
