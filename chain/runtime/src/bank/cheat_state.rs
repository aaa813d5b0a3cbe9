//! What a bank knows about cheats, apart from its accounts.

use crate::genesis::ChainSettings;
use solana_account::AccountSharedData;
use solana_message::compiled_instruction::CompiledInstruction;
use solana_transaction::versioned::VersionedTransaction;
use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};
use sundog_cheats::{
    PROGRAM, Payload, Refusal, TIMELINE, Timeline,
    clock::{LEDGER_CLOCK, Offset},
};
use sundog_types::{Pubkey, Signature};

/// Refusals that a fork remembers for the calls that wait for them, far more than can wait at once. When full, the
/// oldest is forgotten.
const REFUSALS_MAX: usize = 1_024;

/// What cheats have done to a fork, apart from its accounts. On a chain without cheatcodes it stays empty.
#[derive(Clone, Debug, Default)]
pub struct CheatState {
    pub(super) authority: Option<Pubkey>,
    settings: ChainSettings,
    /// How far the numbers of blocks are ahead of their slots.
    pub(super) slots_ahead: u64,
    timeline: Option<Arc<Timeline>>,
    /// Cheats that landed but had no effect. They are no part of the chain's state.
    refusals: Arc<VecDeque<(Signature, Refusal)>>,
    /// The cheats that this block has committed. The block's cost limit bounds them.
    pub(super) landed: Vec<(Signature, Payload)>,
    /// The stake accounts that this block's transactions have detached. The cost limit bounds them too.
    pub(super) detached: BTreeSet<Pubkey>,
    asks_for_finality: bool,
}

impl CheatState {
    /// Reads it from a chain's accounts.
    pub(super) fn read(account: &dyn Fn(&Pubkey) -> Option<AccountSharedData>) -> Self {
        let Some(authority) = account(&PROGRAM).as_ref().and_then(sundog_cheats::authority) else {
            return Self::default();
        };
        let offset = account(&LEDGER_CLOCK).as_ref().and_then(Offset::read);
        Self {
            authority: Some(authority),
            settings: ChainSettings::decode(account(&ChainSettings::ADDRESS).as_ref()).unwrap_or_default(),
            slots_ahead: offset.map_or(0, |offset| offset.slots),
            timeline: account(&TIMELINE).as_ref().and_then(Timeline::read).map(Arc::new),
            ..Self::default()
        }
    }

    /// How this fork numbers its blocks, if its genesis lets time travel renumber them.
    #[must_use]
    pub const fn timeline(&self) -> Option<&Arc<Timeline>> {
        self.timeline.as_ref()
    }

    /// See [`ChainSettings::reads_latest`].
    #[must_use]
    pub const fn reads_latest(&self) -> bool {
        self.settings.reads_latest
    }

    /// The settings of the chain, or the defaults if it has no cheatcodes.
    #[must_use]
    pub const fn settings(&self) -> &ChainSettings {
        &self.settings
    }

    /// Whether this block holds a [`Payload::Finalize`].
    #[must_use]
    pub const fn asks_for_finality(&self) -> bool {
        self.asks_for_finality
    }

    /// Why a cheat that recently landed on this fork had no effect, if it had none.
    #[must_use]
    pub fn refusal(&self, signature: &Signature) -> Option<&Refusal> {
        self.refusals.iter().find(|(refused, _)| refused == signature).map(|(_, refusal)| refusal)
    }

    /// Whether the Clock sysvar's slot stands still.
    pub(super) fn is_paused(&self) -> bool {
        self.timeline.as_ref().is_some_and(|timeline| timeline.paused_at().is_some())
    }

    pub(super) fn for_child(&self) -> Self {
        assert!(self.landed.is_empty() && self.detached.is_empty(), "a frozen bank has applied its cheats");
        Self { asks_for_finality: false, ..self.clone() }
    }

    /// Takes over the clock of a state that was just read from the accounts.
    pub(super) fn set_clock(&mut self, stored: Self) {
        self.slots_ahead = stored.slots_ahead;
        self.timeline = stored.timeline;
    }

    /// Remembers a transaction that succeeded, if it is a cheat.
    pub(super) fn commit(&mut self, transaction: &VersionedTransaction) {
        let Some(authority) = &self.authority else { return };
        let message = &transaction.message;
        if let Some(payload) = payload(authority, message.static_account_keys(), message.instructions()) {
            self.asks_for_finality |= payload == Payload::Finalize;
            self.landed.push((transaction.signatures[0], payload));
        }
    }

    pub(super) fn refuse(&mut self, signature: Signature, refusal: Refusal) {
        let refusals = Arc::make_mut(&mut self.refusals);
        if refusals.len() == REFUSALS_MAX {
            refusals.pop_front();
        }
        refusals.push_back((signature, refusal));
    }
}

/// The payload of a message that the authority pays for and that holds nothing but a cheat.
pub(super) fn payload(authority: &Pubkey, keys: &[Pubkey], instructions: &[CompiledInstruction]) -> Option<Payload> {
    let [instruction] = instructions else { return None };
    let is_cheat = keys.first() == Some(authority) && *instruction.program_id(keys) == PROGRAM;
    is_cheat.then(|| Payload::read(&instruction.data)).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signature(number: usize) -> Signature {
        let mut bytes = [0; 64];
        bytes[..8].copy_from_slice(&(number as u64).to_le_bytes());
        bytes.into()
    }

    #[test]
    fn a_fork_forgets_its_oldest_refusal_when_it_is_full() {
        let mut state = CheatState::default();
        for number in 0..=REFUSALS_MAX {
            state.refuse(signature(number), Refusal::Supply);
            state = state.for_child();
        }
        assert_eq!(state.refusal(&signature(0)), None);
        assert_eq!(state.refusal(&signature(1)), Some(&Refusal::Supply));
    }
}
