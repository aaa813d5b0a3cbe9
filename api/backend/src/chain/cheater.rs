//! What the cheatcode methods of JSON-RPC ask of the node. The work is done in [`crate::cheats`].

use super::NodeChain;
use crate::bank_facts::read;
use crate::cheats::{imports::Plan, network_reset};
use crate::view::bank_at;
use sundog_cheats::Cheat;
use sundog_rpc::cheater::{CheatError, Cheater, Landing};
use sundog_rpc::fork::{ForkSource, Needs, Presence};
use sundog_rpc::{Chain as _, Commitment, Expired};
use sundog_types::{Pubkey, Slot};

#[deny(clippy::missing_trait_methods)]
impl Cheater for NodeChain {
    fn apply(&self, cheats: Vec<Cheat>) -> Result<Slot, CheatError> {
        // The client's next read must show the change, even at `finalized`.
        self.cheats.land(cheats, self.served(Commitment::Finalized))
    }

    fn landing(&self) -> Option<&dyn Landing> {
        Some(&self.client_view.as_ref()?.landing)
    }

    fn network_reset(&self) -> Result<Vec<Vec<Cheat>>, Expired> {
        let Some(genesis) = &self.genesis else {
            return Ok(Vec::new());
        };
        let view = self.view();
        read(&view.confirmed, |bank| network_reset::plan(genesis, bank, &view.peers))
    }

    fn gate_address(&self, text: &str) -> Result<Pubkey, String> {
        sundog_runtime::rules::gate_address(text, self.view().processed.rules())
    }

    fn forks(&self) -> bool {
        self.imports.has_source()
    }

    fn fork_source(&self) -> Option<&dyn ForkSource> {
        Some(&*self.imports)
    }

    fn presence(&self, address: &Pubkey, commitment: Commitment) -> Presence {
        self.imports
            .presence(&bank_at(&self.view(), self.served(commitment)).cheat_state(), address)
    }

    fn import(&self, needs: &Needs, commitment: Commitment) -> Result<(), CheatError> {
        let view = self.view();
        let commitment = self.served(commitment).max(Commitment::Confirmed);
        // The confirmed bank is no older than this one, so it does not expire sooner.
        let Plan {
            mut groups,
            has_accounts,
            streamed,
        } = read(bank_at(&view, commitment), |bank| {
            self.imports.plan(bank, &view.confirmed, needs)
        })??;
        drop(view);
        let Some(last) = groups.pop() else { return Ok(()) };

        // The groups land in order, so once the last one has the commitment, they all do. No read sees a marker, so
        // markers alone need not be finalized.
        for group in groups {
            self.cheats.land(group, Commitment::Confirmed)?;
        }
        self.cheats.land(
            last,
            if has_accounts {
                commitment
            } else {
                Commitment::Confirmed
            },
        )?;
        self.imports.mark_fresh(&streamed);
        Ok(())
    }
}
