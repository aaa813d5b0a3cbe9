//! Restores Tower BFT's state from the tower file.

use super::State;
use crate::{Boot, BootError, consensus::Origin};
use std::sync::Arc;
use sundog_runtime::Bank;
use sundog_tower::{Consensus, ConsensusConfig, RootFork, SavedTower, Versions};
use sundog_types::{HardForks, Pubkey, Slot};

/// The slots of a tower file's root and votes, ascending. `None` if it is not this identity's tower.
pub(crate) fn saved_votes(saved: &[u8], identity: &Pubkey) -> Option<Vec<Slot>> {
    let lockouts = SavedTower::decode(saved, identity).ok()?.lockouts;
    Some(lockouts.root().into_iter().chain(lockouts.votes().iter().map(|vote| vote.slot)).collect())
}

impl State {
    /// The state on a chain with another protocol. It gets no inputs.
    pub(crate) fn idle(origin: &Origin<'_>) -> Self {
        let root = RootFork::from((origin.root.slot(), origin.root.hash()));
        Self::of(Consensus::new(ConsensusConfig::default(), None, root, None, Arc::clone(origin.signer)))
    }

    fn of(consensus: Consensus) -> Self {
        Self {
            consensus,
            versions: Versions::default(),
            timeline: super::Timeline::default(),
            saved_vote: None,
            listens: false,
            noted: Slot::ZERO,
            abstained: None,
        }
    }
}

impl Boot {
    /// Tower BFT's state at a root.
    pub(crate) fn tower_state(&self, origin: &Origin<'_>) -> Result<State, BootError> {
        let (tower, start) = self.promises(&origin.signer.identity(), origin)?;
        let config = ConsensusConfig {
            start: sundog_tower::Start { reexecute: origin.reexecute, ..start },
            ..ConsensusConfig::default()
        };
        let account = self.voter.as_ref().map(|voter| voter.account);
        let root_fork = root_fork(origin.root, tower.as_ref(), &origin.restarts.forks);
        let saved_vote = tower.as_ref().and_then(|tower| tower.lockouts.last_voted());
        let consensus = Consensus::new(config, account, root_fork, tower, Arc::clone(origin.signer));
        Ok(State { saved_vote, listens: start.listen, ..State::of(consensus) })
    }

    /// The saved tower, and what is known of votes that it does not contain.
    fn promises(
        &self,
        identity: &Pubkey,
        origin: &Origin<'_>,
    ) -> Result<(Option<SavedTower>, sundog_tower::Start), BootError> {
        let permitted = self.tower_policy.vote_without;
        let bytes = self.tower.as_deref();
        if self.votes_are_void(origin) {
            let void = bytes.and_then(|bytes| SavedTower::decode(bytes, identity).ok());
            let known_to = void.and_then(|tower| tower.lockouts.last_voted()).max(Some(origin.root.slot()));
            return Ok((None, sundog_tower::Start { permitted, known_to, ..Default::default() }));
        }
        let tower = bytes.map(|bytes| SavedTower::decode(bytes, identity)).transpose()?;
        let listen = tower.is_none() && self.voter.is_some();
        if listen && self.tower_policy.require {
            return Err(BootError::NoTower(*identity));
        }
        Ok((tower, sundog_tower::Start { listen, permitted, ..Default::default() }))
    }
}

/// The root and its ancestors, by which the tower tells its fulfilled votes from those that still bind.
fn root_fork(root: &Bank, tower: Option<&SavedTower>, forks: &HardForks) -> RootFork {
    let key = (root.slot(), root.hash());
    // A node that missed a restart and joins by a snapshot may bring a void tower. Its deep votes above the hard fork
    // are on no fork any more, and would bind for years.
    let may_be_void = tower.is_some_and(|tower| forks.last().is_some_and(|fork| tower.lockouts.root() <= Some(fork)));
    if may_be_void { key.into() } else { RootFork::new(key, root.slot_history()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rig::Rig;
    use sundog_tower::{Lockouts, Tower};

    #[test]
    fn the_tower_is_told_the_roots_ancestors_unless_a_hard_fork_may_have_voided_it() {
        let mut rig = Rig::new(&[1_000_000, 1]);
        rig.execute(0, [1, 2, 5, 9]);
        let root = &rig.node.slots.get(Slot::new(9)).expect("it is executed").bank;
        let tower = SavedTower::of(&Tower::restore(Lockouts::from_parts(&[(3, 10)], Some(2)), None, 0));
        let told = |forks: &[Slot]| root_fork(root, Some(&tower), &HardForks::new(forks));
        let key = (root.slot(), root.hash());
        let whole = RootFork::new(key, [5, 2, 1, 0].map(Slot::new));
        assert_eq!((told(&[]), told(&[Slot::new(1)])), (whole.clone(), whole));
        assert_eq!((told(&[Slot::new(2)]), told(&[Slot::new(5)])), (key.into(), key.into()));
    }
}
