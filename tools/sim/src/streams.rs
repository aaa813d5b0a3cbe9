//! The random numbers of the network. Each link has a stream of its own, so one more packet on a link changes no other
//! link's delays and losses.

use rand::RngCore;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// The hashes of a counter. It takes eight bytes, because a world of thousands of nodes has millions of links.
pub(crate) struct Stream {
    counter: u64,
}

pub(crate) struct Streams {
    seed: u64,
    /// Tells apart runs that share everything but their streams.
    pub(crate) network_seed: u64,
    /// By sender, and then by receiver. There is at most one for each pair of hosts.
    links: Vec<BTreeMap<usize, Stream>>,
}

impl Streams {
    pub(crate) const fn new(seed: u64) -> Self {
        Self {
            seed,
            network_seed: 0,
            links: Vec::new(),
        }
    }

    /// The stream of the packets from one host to another.
    pub(crate) fn link(&mut self, from: usize, to: usize) -> &mut Stream {
        if self.links.len() <= from {
            self.links.resize_with(from + 1, BTreeMap::new);
        }
        let name = [self.seed, self.network_seed, from as u64, to as u64];
        self.links[from].entry(to).or_insert_with(|| Stream {
            counter: xxh3_64(name.map(u64::to_le_bytes).as_flattened()),
        })
    }

    /// The stream of what happens within a host, such as the times of its jobs and writes.
    pub(crate) fn host(&mut self, host: usize) -> &mut Stream {
        self.link(host, host)
    }
}

impl RngCore for Stream {
    fn next_u32(&mut self) -> u32 {
        self.next_u64() as u32
    }

    fn next_u64(&mut self) -> u64 {
        self.counter = self.counter.wrapping_add(1);
        xxh3_64(&self.counter.to_le_bytes())
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        for chunk in bytes.chunks_mut(size_of::<u64>()) {
            chunk.copy_from_slice(&self.next_u64().to_le_bytes()[..chunk.len()]);
        }
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), rand::Error> {
        self.fill_bytes(bytes);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first_draws(streams: &mut Streams, from: usize, to: usize) -> [u64; 3] {
        [(); 3].map(|()| streams.link(from, to).next_u64())
    }

    #[test]
    fn draws_on_other_links_do_not_change_a_link() {
        let alone = first_draws(&mut Streams::new(7), 0, 1);

        let mut streams = Streams::new(7);
        for (from, to) in [(1, 0), (0, 2), (0, 0)] {
            assert_ne!(first_draws(&mut streams, from, to), alone);
        }
        assert_eq!(first_draws(&mut streams, 0, 1), alone);
    }

    #[test]
    fn each_seed_and_network_seed_has_its_own_streams() {
        let draws = |seed, network_seed| {
            let mut streams = Streams::new(seed);
            streams.network_seed = network_seed;
            first_draws(&mut streams, 0, 1)
        };
        assert!(draws(7, 0) != draws(8, 0) && draws(7, 0) != draws(7, 1));
    }
}
