//! Checks the order of a block's parts, and applies its footer.

use super::{
    ranks::RankCache,
    vote_rewards::{NANOSECONDS, Proven, VoteRewards},
};
use crate::{
    bank::{clock_offset::ClockOffset, state::BankState},
    genesis::alpenglow::{CLOCK, exempt_by_default},
};
use solana_account::ReadableAccount as _;
use std::{ops::RangeInclusive, sync::Arc};
use sundog_types::{
    HardForks, Pubkey, Slot,
    alpenglow::{
        Aggregate, BlockRef, BlsCache, CertificateError, DecodeError, Footer, Marker, REWARD_DELAY_SLOTS, Ranks,
        Signers, Vote,
    },
    compact::CompactCollect,
    entry::Entry,
};

/// Why a block breaks Alpenglow's rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MarkerError {
    /// A marker does not decode.
    #[error("invalid block marker: {0}")]
    Decode(#[from] DecodeError),
    /// A part is missing, repeated or out of place.
    #[error("the block does not consist of a header, entries, a footer and one tick, in that order")]
    Order,
    /// The header and the shreds disagree.
    #[error("the header names a different parent slot than the shreds")]
    Parent,
    /// The footer's time is not after the parent's, or too far after it.
    #[error("the footer's time is out of bounds")]
    Time,
    /// The footer proves votes for a slot that this block does not pay for, or whose stakes are unknown.
    #[error("the footer has a certificate for the wrong slot")]
    Slot,
    /// A certificate in the footer proves nothing.
    #[error("the footer has an invalid certificate: {0}")]
    Certificate(#[from] CertificateError),
    /// Replay gave a different result than the leader's.
    #[error("the bank hash differs from the one in the footer")]
    BankHash,
}

/// The markers of a bank's own block, as far as it has been replayed.
#[derive(Default)]
pub(in crate::bank) struct Markers {
    pub(in crate::bank) parent: Option<BlockRef>,
    pub(in crate::bank) footer: Option<Box<Footer>>,
}

impl Markers {
    /// Takes the next marker of a block that is replayed. Returns a footer once its certificates are verified.
    pub(in crate::bank) fn replay(
        &mut self,
        state: &BankState,
        ranks: &RankCache,
        marker: Marker,
        bls: &BlsCache,
    ) -> Result<Option<Box<Footer>>, MarkerError> {
        match (marker, &*self) {
            (Marker::Header(parent), Self { parent: None, .. }) if parent.slot.get() == state.position.parent_slot => {
                self.parent = Some(parent);
                Ok(None)
            }
            (Marker::Header(_), Self { parent: None, .. }) => Err(MarkerError::Parent),
            (
                Marker::Footer(footer),
                Self {
                    parent: Some(_),
                    footer: None,
                },
            ) => {
                verify_certificates(state, ranks, &footer, bls)?;
                Ok(Some(footer))
            }
            _ => Err(MarkerError::Order),
        }
    }

    /// Whether a batch of entries may come next. `is_last`: it ends the block.
    pub(in crate::bank) fn admits(&self, entries: &[Entry], is_last: bool) -> bool {
        match self {
            Self { parent: None, .. } => false,
            Self { footer: None, .. } => !is_last && !entries.iter().any(Entry::is_tick),
            Self { .. } => is_last && matches!(entries, [tick] if tick.is_tick() && tick.num_hashes == 1),
        }
    }

    /// Sets the clock from a footer, and credits the votes that it proves.
    pub(in crate::bank) fn apply_footer(
        &mut self,
        state: &mut BankState,
        ranks: &RankCache,
        offset: &ClockOffset,
        footer: Box<Footer>,
    ) -> Result<(), MarkerError> {
        if !footer_times(state, offset).contains(&footer.time_ns) {
            return Err(MarkerError::Time);
        }
        let time_ns = i64::try_from(footer.time_ns).map_err(|_| MarkerError::Time)?;
        let mut rewards = VoteRewards::new(time_ns);
        let proofs = reward_proofs(&footer);
        if let Some((first, _)) = proofs.first() {
            if proofs.iter().any(|(vote, _)| Some(vote.slot()) != reward_slot(state)) {
                return Err(MarkerError::Slot);
            }
            let signers = proofs.iter().map(|(_, votes)| &votes.signers);
            rewards.reward(state, &proven(state, ranks, first.slot(), signers)?);
        }
        if let Some(finality) = &footer.finality {
            let signers = [&finality.finalize]
                .into_iter()
                .chain(&finality.notarize)
                .map(|votes| &votes.signers);
            rewards.finalize(state, &proven(state, ranks, finality.block.slot, signers)?);
        }
        set_time(state, offset, time_ns);
        rewards.store(state);
        self.footer = Some(footer);
        Ok(())
    }
}

/// The times that a block's footer may have, in nanoseconds since the Unix epoch.
pub(in crate::bank) fn footer_times(state: &BankState, offset: &ClockOffset) -> RangeInclusive<u64> {
    let stored = state
        .account(&CLOCK)
        .and_then(|clock| clock.data().first_chunk().copied());
    let parent = stored.map_or_else(
        || offset.ledger_clock(state).unix_timestamp.saturating_mul(NANOSECONDS),
        i64::from_le_bytes,
    );
    let elapsed = state
        .slot_times
        .elapsed(state.position.parent_slot, state.position.slot);
    let step = i64::try_from(elapsed.as_nanos() * 2).unwrap_or(i64::MAX);
    let latest = if state.parameters.settings.clock_catches_up {
        i64::MAX
    } else {
        parent.saturating_add(step)
    };
    parent.saturating_add(1).max(0).unsigned_abs()..=latest.max(0).unsigned_abs()
}

fn set_time(state: &mut BankState, offset: &ClockOffset, time_ns: i64) {
    let mut clock = offset.ledger_clock(state);
    clock.unix_timestamp = time_ns / NANOSECONDS;
    if state.parameters.epoch_schedule.get_epoch(state.position.parent_slot) != state.position.epoch {
        clock.epoch_start_timestamp = clock.unix_timestamp;
    }
    offset.set_clock(state, clock);
    state.store_minted(*CLOCK, exempt_by_default(time_ns.to_le_bytes().to_vec()));
}

/// The slot whose votes a block pays for, if its voters are known.
pub(in crate::bank) fn reward_slot(state: &BankState) -> Option<Slot> {
    let slot = Slot::new(state.position.slot).saturating_sub(REWARD_DELAY_SLOTS);
    (slot > Slot::ZERO && state.epoch_stakes.contains_key(&state.epoch_of(slot).get())).then_some(slot)
}

fn ranks_at(state: &BankState, cache: &RankCache, slot: Slot) -> Result<Arc<Ranks>, MarkerError> {
    cache.get(state, state.epoch_of(slot)).ok_or(MarkerError::Slot)
}

fn proven<'a>(
    state: &BankState,
    cache: &RankCache,
    slot: Slot,
    signers: impl Iterator<Item = &'a Signers>,
) -> Result<Proven, MarkerError> {
    let ranks = ranks_at(state, cache, slot)?;
    let account = |rank| ranks.get(rank).map(|member| member.vote_account);
    let voters: Option<Vec<Pubkey>> = signers.flat_map(Signers::all).map(account).collect();
    Ok(Proven {
        slot,
        voters: voters.ok_or(CertificateError::Signers)?.into_iter().collect_set(),
    })
}

fn verify_certificates(
    state: &BankState,
    cache: &RankCache,
    footer: &Footer,
    bls: &BlsCache,
) -> Result<(), MarkerError> {
    let version = shred_version_at(state, Slot::new(state.position.slot));
    if let Some(finality) = &footer.finality {
        let ranks = ranks_at(state, cache, finality.block.slot)?;
        let certificates = finality.certificates(bls.scheme()).ok_or(CertificateError::Signature)?;
        certificates
            .iter()
            .try_for_each(|certificate| ranks.verify_cached(certificate, bls, version))?;
    }
    for (vote, votes) in reward_proofs(footer) {
        let ranks = ranks_at(state, cache, vote.slot())?;
        let signature = bls
            .scheme()
            .decompress(&votes.signature)
            .ok_or(CertificateError::Signature)?;
        ranks.verify_votes((vote, None), (&votes.signers, &signature), bls, version)?;
    }
    Ok(())
}

/// The shred version that the votes and the block of a slot have, which later restarts do not change.
pub(in crate::bank) fn shred_version_at(state: &BankState, of: Slot) -> u16 {
    let mut earlier = HardForks::default();
    for (slot, count) in state.parameters.hard_forks.iter().filter(|(slot, _)| *slot < of) {
        (0..count).for_each(|_| earlier.add(slot));
    }
    earlier.shred_version(&state.parameters.genesis_hash)
}

fn reward_proofs(footer: &Footer) -> Vec<(Vote, &Aggregate)> {
    let skip = footer
        .skip_reward
        .iter()
        .map(|(slot, votes)| (Vote::Skip(*slot), votes));
    skip.chain(
        footer
            .notarize_reward
            .iter()
            .map(|(block, votes)| (Vote::Notarize(*block), votes)),
    )
    .collect()
}
