//! The limits that grow with the number of cores.

/// One call reads the disk while another encodes.
pub(crate) const RPC_CALLS_MIN: usize = 2;
/// Each running call has a thread, and may hold a program's memory.
const RPC_CALLS_MAX: usize = 16;

/// The cores that this process may use.
#[derive(Clone, Copy, Debug)]
pub struct Cores(usize);

impl Cores {
    /// Respects the process's affinity and a container's CPU quota.
    #[must_use]
    pub fn detect() -> Self {
        Self(std::thread::available_parallelism().map_or(1, std::num::NonZero::get))
    }

    /// RPC calls that run at the same time. Half of the cores stay free for consensus.
    #[must_use]
    pub fn rpc_calls(self) -> usize {
        (self.0 / 2).clamp(RPC_CALLS_MIN, RPC_CALLS_MAX)
    }

    /// Threads that read and write the sockets of RPC clients.
    #[must_use]
    pub fn rpc_io_threads(self) -> usize {
        self.rpc_calls().div_ceil(4)
    }

    /// Threads for the sockets of peers. Two keep waking each other, which only pays with cores to spare.
    #[must_use]
    pub const fn network_threads(self) -> usize {
        if self.0 > 2 { 2 } else { 1 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_get_at_most_half_of_a_large_machine() {
        let machines = [1, 2, 4, 8, 12, 256].map(Cores);
        assert_eq!(machines.map(Cores::rpc_calls), [2, 2, 2, 4, 6, 16]);
        assert_eq!(machines.map(Cores::rpc_io_threads), [1, 1, 1, 1, 2, 4]);
    }
}
