//! Changes a validator's identity as Agave's guide to key rotation says.
//!
//! 1. Fund the new identity, and name it in the vote account.
//! 2. Once that is confirmed, restart the validator with the new identity, on the same ledger.
//! 3. Start a temporary node with the old identity and no vote account, which fills the slots that are already scheduled.

use super::client;
use crate::World;
use sha2::{Digest as _, Sha256};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_transaction::Transaction;
use solana_vote_interface::instruction::update_validator_identity;
use std::sync::Arc;
use sundog_faults::{Act, FaultCommand};
use sundog_node::failover::SavedVotes;
use sundog_types::{LAMPORTS_PER_SOL, Slot, transaction::encode_transaction};

/// Pays for more votes than a run casts.
const IDENTITY_LAMPORTS: u64 = 10 * LAMPORTS_PER_SOL;
/// The temporary node owes a block only while the old identity has a slot this near.
const LOOKAHEAD_SLOTS: u64 = 128;

/// One validator's change of identity.
pub(super) struct Rotation {
    host: usize,
    /// The host of the temporary node.
    temporary: usize,
    identity: Arc<Keypair>,
    /// The cluster's slot when the validator restarted.
    restarted_in: Option<Slot>,
}

impl Rotation {
    /// Sends the update through the node at `rpc_host`.
    pub(super) fn begin(world: &mut World, host: usize, temporary: usize, rpc_host: usize) -> Self {
        let identity = Keypair::new_from_array(Sha256::digest(world.hosts[host].identity.pubkey()).into());

        if let Some(bank) = client::confirmed_bank(world, rpc_host) {
            let faucet = World::faucet(world.config.seed);
            // The vote key of a simulated validator is also its withdraw authority.
            let vote = &*world.hosts[host].vote;
            let instructions = [
                solana_system_interface::instruction::transfer(&faucet.pubkey(), &identity.pubkey(), IDENTITY_LAMPORTS),
                update_validator_identity(&vote.pubkey(), &vote.pubkey(), &identity.pubkey()),
            ];
            let blockhash = bank.last_blockhash();
            let signers = [&faucet, vote, &identity];
            let update = Transaction::new_signed_with_payer(&instructions, Some(&faucet.pubkey()), &signers, blockhash);
            let last_valid = bank.last_valid_block_height(&blockhash);
            world.offer(rpc_host, encode_transaction(&update.into()).into(), (last_valid, None));
        }
        Self {
            host,
            temporary,
            identity: Arc::new(identity),
            restarted_in: None,
        }
    }

    pub(super) const fn has_restarted(&self) -> bool {
        self.restarted_in.is_some()
    }

    /// Takes steps 2 and 3 once the update is confirmed and the validator runs. Returns the host that it restarted.
    pub(super) fn poll(&mut self, world: &mut World) -> Option<usize> {
        let validator = &world.hosts[self.host];
        if self.has_restarted() || !validator.is_up() || validator.faults.pause.is_some() {
            return None;
        }
        let views = world.hosts.iter().filter_map(|host| host.observed.view.as_ref());
        let confirmed = views.map(|view| &view.confirmed).max_by_key(|bank| bank.slot())?;
        if confirmed.validator_identity(&validator.vote.pubkey()) != Some(self.identity.pubkey()) {
            return None;
        }
        self.restarted_in = Some(world.clock_slot());

        let stop = FaultCommand::Act(self.host, Act::Stop);
        world.act(&stop).expect("the node is running");
        let validator = &mut world.hosts[self.host];
        let old = std::mem::replace(&mut validator.identity, Arc::clone(&self.identity));
        if let Some(bytes) = validator.tower.take() {
            validator.other_towers.push(SavedVotes {
                identity: old.pubkey(),
                bytes,
            });
        }
        world.undo(&stop);

        world.hosts[self.temporary].identity = old;
        world.hosts[self.temporary].leads_without_vote = true;
        world.undo(&FaultCommand::Act(self.temporary, Act::Kill));
        Some(self.host)
    }

    /// What the two nodes have yet to show.
    pub(super) fn missing_duty(&self, world: &World) -> Option<String> {
        let since = self.restarted_in?;
        let Self { host, temporary, .. } = *self;
        if world.hosts[host]
            .observed
            .voted
            .last()
            .is_none_or(|slot| *slot <= since)
        {
            return Some(format!(
                "node-{host} has not voted since it changed its identity in slot {since}"
            ));
        }

        let old = world.hosts[temporary].identity.pubkey();
        let observed = &world.hosts[temporary].observed;
        let has_led = observed
            .blocks
            .range(since.next()..)
            .any(|(slot, _)| observed.started.get(slot) == Some(&old));
        let leaders = &world.hosts[host].observed.view.as_ref()?.leaders;
        if has_led
            || leaders
                .next_slot_of(&old, world.clock_slot(), LOOKAHEAD_SLOTS)
                .is_none()
        {
            return None;
        }
        Some(format!(
            "node-{temporary} has made no block for the old identity of node-{host} since slot {since}"
        ))
    }
}
