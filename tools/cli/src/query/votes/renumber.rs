//! Gives towers and forks the slot numbers of RPC. Consensus knows no time travel, so a node reports ledger slots.

use sundog_rpc::votes::{ForksFacts, TowerFacts};
use sundog_watch::Numbering;

/// Facts that name slots.
pub trait Renumber {
    fn renumber(&mut self, numbering: &Numbering);
}

impl Renumber for TowerFacts {
    fn renumber(&mut self, numbering: &Numbering) {
        let mut slots = Vec::from_iter(self.root.iter_mut().chain(&mut self.landed));
        for vote in &mut self.votes {
            slots.extend([&mut vote.slot, &mut vote.expires]);
        }
        if let Some(decision) = &mut self.decision {
            slots.extend([&mut decision.heaviest, &mut decision.builds_on]);
            decision.why = numbering.message(&decision.why);
        }
        if let Some(abstained) = &mut self.abstained {
            slots.push(&mut abstained.slot);
            abstained.why = numbering.message(&abstained.why);
        }

        for slot in slots {
            *slot = numbering.number(*slot);
        }
    }
}

impl Renumber for ForksFacts {
    fn renumber(&mut self, numbering: &Numbering) {
        let mut slots = vec![&mut self.root, &mut self.confirmed, &mut self.finalized, &mut self.heaviest];
        slots.extend(&mut self.own_vote);
        for block in &mut self.blocks {
            slots.push(&mut block.slot);
            slots.extend(&mut block.parent);
        }

        for slot in slots {
            *slot = numbering.number(*slot);
        }
    }
}
