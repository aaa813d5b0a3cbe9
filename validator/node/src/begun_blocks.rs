//! Remembers how far each leader's blocks have come, whether or not this node has replayed them.

use sundog_types::{
    Pubkey, Slot,
    bounded::{BoundedMap, Evict},
};

/// The most leaders whose blocks are remembered. Any others count by their votes alone.
const LEADERS_MAX: usize = sundog_gulfstream::VOTERS_MAX;

/// The two highest slots in which a leader has begun a block.
#[derive(Clone, Copy, Default)]
struct LatestBlocks {
    highest: Slot,
    second: Slot,
}

/// The blocks that each leader has begun, on any fork.
pub(crate) struct BegunBlocks(BoundedMap<Pubkey, LatestBlocks>);

impl Default for BegunBlocks {
    fn default() -> Self {
        Self(BoundedMap::new(LEADERS_MAX, Evict::Highest))
    }
}

impl BegunBlocks {
    pub(crate) fn add(&mut self, leader: Pubkey, slot: Slot) {
        let Some(latest) = self.0.get_or_insert_with(leader, LatestBlocks::default) else {
            return;
        };
        if slot > latest.highest {
            *latest = LatestBlocks {
                highest: slot,
                second: latest.highest,
            };
        } else if slot < latest.highest {
            latest.second = latest.second.max(slot);
        }
    }

    /// Forgets the leaders that have made no block since the root, so that those who left do not fill the table.
    pub(crate) fn set_root(&mut self, root: Slot) {
        self.0.retain(|_, latest| latest.highest >= root);
    }

    /// The leader's second-highest slot. The highest alone may be a stray block, from a leader whose clock ran ahead.
    pub(crate) fn reached(&self, leader: &Pubkey) -> Slot {
        self.0.get(leader).map_or(Slot::ZERO, |latest| latest.second)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_takes_new_leaders_again_once_the_root_has_passed_the_old_ones() {
        let key = |number: usize| Pubkey::try_from([number.to_be_bytes(); 4].concat()).expect("32 bytes");
        let mut begun = BegunBlocks::default();
        for leader in 0..=LEADERS_MAX {
            begun.add(key(leader), Slot::new(1));
        }
        assert_eq!(begun.0.len(), LEADERS_MAX);

        begun.set_root(Slot::new(2));
        begun.add(key(LEADERS_MAX), Slot::new(3));
        begun.add(key(LEADERS_MAX), Slot::new(4));
        assert_eq!(begun.reached(&key(LEADERS_MAX)), Slot::new(3));
    }
}
