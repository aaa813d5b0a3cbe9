//! Checks the order of a block's parts, and applies its footer.

use super::{Bank, credits::Proven};
use crate::genesis::alpenglow::{CLOCK, exempt_by_default};
use solana_account::ReadableAccount as _;
use std::ops::RangeInclusive;
use sundog_types::{
    HardForks, Pubkey, Slot,
    alpenglow::{
        Aggregate, BlockRef, CertificateError, DecodeError, Footer, Marker, REWARD_DELAY_SLOTS, Scheme, Signers, Vote,
    },
    entry::Entry,
};

pub(super) const NANOSECONDS: i64 = 1_000_000_000;

/// The markers of a bank's own block, as far as it has been replayed.
#[derive(Default)]
pub(in crate::bank) struct Markers {
    parent: Option<BlockRef>,
    footer: Option<Box<Footer>>,
}

/// Why a block breaks Alpenglow's rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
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

impl Bank {
    /// The parent that the header of this bank's block names.
    #[must_use]
    pub const fn header_parent(&self) -> Option<BlockRef> {
        self.markers.parent
    }

    /// The footer of this bank's block, once it is applied.
    #[must_use]
    pub fn footer(&self) -> Option<&Footer> {
        self.markers.footer.as_deref()
    }

    /// Replays a batch if it is a marker, and returns whether it was. Under Tower BFT no batch is.
    ///
    /// # Errors
    /// If the marker is invalid or out of place.
    pub fn replay_marker(&mut self, batch: &[u8], scheme: Scheme) -> Result<bool, MarkerError> {
        if !self.is_alpenglow() {
            return Ok(false);
        }
        match (Marker::decode(batch)?, &self.markers) {
            (None, _) => return Ok(false),
            (Some(Marker::Header(parent)), Markers { parent: None, .. }) if parent.slot == self.parent_slot() => {
                self.markers.parent = Some(parent);
            }
            (Some(Marker::Header(_)), Markers { parent: None, .. }) => return Err(MarkerError::Parent),
            (Some(Marker::Footer(footer)), Markers { parent: Some(_), footer: None }) => {
                self.verify_certificates(&footer, scheme)?;
                self.apply_footer(footer)?;
            }
            _ => return Err(MarkerError::Order),
        }
        Ok(true)
    }

    /// Checks that a batch of entries may come next. `is_last`: it ends the block.
    ///
    /// # Errors
    /// If it is before the header, or after the footer without being the final tick.
    pub fn admit_entries(&self, entries: &[Entry], is_last: bool) -> Result<(), MarkerError> {
        let is_in_place = match &self.markers {
            _ if !self.is_alpenglow() => true,
            Markers { parent: None, .. } => false,
            Markers { footer: None, .. } => !is_last && !entries.iter().any(Entry::is_tick),
            Markers { .. } => is_last && matches!(entries, [tick] if tick.is_tick() && tick.num_hashes == 1),
        };
        if is_in_place { Ok(()) } else { Err(MarkerError::Order) }
    }

    /// Compares a frozen bank with its footer, if it has one.
    ///
    /// # Errors
    /// If the bank hashes differ.
    pub fn check_footer(&self) -> Result<(), MarkerError> {
        // A restart changes the hash of its slot after the leader has signed the footer.
        let is_restarted = self.parent().is_some_and(|parent| parent.parameters.hard_forks.count(self.slot()) > 0);
        let differs = self.footer().is_some_and(|footer| footer.bank_hash != self.hash());
        if differs && !is_restarted { Err(MarkerError::BankHash) } else { Ok(()) }
    }

    /// The times that this block's footer may have, in nanoseconds since the Unix epoch.
    #[must_use]
    pub fn footer_times(&self) -> RangeInclusive<u64> {
        let stored = self.account(&CLOCK).and_then(|clock| clock.data().first_chunk().copied());
        let parent =
            stored.map_or_else(|| self.ledger_clock().unix_timestamp.saturating_mul(NANOSECONDS), i64::from_le_bytes);
        let elapsed = self.slot_times.elapsed(self.position.parent_slot, self.position.slot);
        let step = i64::try_from(elapsed.as_nanos() * 2).unwrap_or(i64::MAX);
        let latest = if self.parameters.settings.clock_catches_up { i64::MAX } else { parent.saturating_add(step) };
        parent.saturating_add(1).max(0).unsigned_abs()..=latest.max(0).unsigned_abs()
    }

    /// Sets the clock from a footer, and credits the votes that it proves. Its signatures are not checked.
    ///
    /// # Errors
    /// If its time or the slot of a certificate does not fit this block.
    pub fn apply_footer(&mut self, footer: Box<Footer>) -> Result<(), MarkerError> {
        if !self.footer_times().contains(&footer.time_ns) {
            return Err(MarkerError::Time);
        }
        let time_ns = i64::try_from(footer.time_ns).map_err(|_| MarkerError::Time)?;
        let rewarded = self.rewarded_by(&footer)?;
        let finalized = footer.finality.as_ref().map(|finality| {
            let signers = [&finality.finalize].into_iter().chain(&finality.notarize).map(|votes| &votes.signers);
            self.proven(finality.block.slot, signers)
        });
        let finalized = finalized.transpose()?;
        self.set_time(time_ns);
        self.credit_votes(rewarded, finalized, time_ns);
        self.markers.footer = Some(footer);
        Ok(())
    }

    fn set_time(&mut self, time_ns: i64) {
        let mut clock = self.ledger_clock();
        clock.unix_timestamp = time_ns / NANOSECONDS;
        if self.epoch_of(self.parent_slot()) != self.epoch() {
            clock.epoch_start_timestamp = clock.unix_timestamp;
        }
        self.set_clock(clock);
        self.store_minted(*CLOCK, exempt_by_default(time_ns.to_le_bytes().to_vec()));
        self.read_sysvars(&self.svm);
    }

    /// The slot whose votes this block pays for, if its voters are known.
    #[must_use]
    pub fn reward_slot(&self) -> Option<Slot> {
        let slot = self.slot().saturating_sub(REWARD_DELAY_SLOTS);
        (slot > Slot::ZERO && self.epoch_stakes(self.epoch_of(slot)).is_some()).then_some(slot)
    }

    /// Whether the next footers may still prove votes of the previous epoch, whose stakes state sync does not transfer.
    #[must_use]
    pub fn rewards_previous_epoch(&self) -> bool {
        self.is_alpenglow() && self.reward_slot().is_some_and(|slot| self.epoch_of(slot) < self.epoch_of(self.slot()))
    }

    fn rewarded_by(&self, footer: &Footer) -> Result<Option<Proven>, MarkerError> {
        let proofs = reward_proofs(footer);
        let Some((first, _)) = proofs.first() else { return Ok(None) };
        if proofs.iter().any(|(vote, _)| Some(vote.slot()) != self.reward_slot()) {
            return Err(MarkerError::Slot);
        }
        self.proven(first.slot(), proofs.iter().map(|(_, votes)| &votes.signers)).map(Some)
    }

    fn proven<'a>(&self, slot: Slot, signers: impl Iterator<Item = &'a Signers>) -> Result<Proven, MarkerError> {
        let ranks = self.ranks_at(slot).ok_or(MarkerError::Slot)?;
        let account = |rank| ranks.get(rank).map(|member| member.vote_account);
        let voters: Option<Vec<Pubkey>> = signers.flat_map(Signers::all).map(account).collect();
        Ok(Proven { slot, voters: voters.ok_or(CertificateError::Signers)?.into_iter().collect() })
    }

    fn verify_certificates(&self, footer: &Footer, scheme: Scheme) -> Result<(), MarkerError> {
        let version = self.shred_version_at(self.slot());
        if let Some(finality) = &footer.finality {
            let ranks = self.ranks_at(finality.block.slot).ok_or(MarkerError::Slot)?;
            let certificates = finality.certificates(scheme).ok_or(CertificateError::Signature)?;
            certificates.iter().try_for_each(|certificate| ranks.verify(certificate, scheme, version))?;
        }
        for (vote, votes) in reward_proofs(footer) {
            let ranks = self.ranks_at(vote.slot()).ok_or(MarkerError::Slot)?;
            let signature = scheme.decompress(&votes.signature).ok_or(CertificateError::Signature)?;
            ranks.verify_votes((vote, None), (&votes.signers, &signature), scheme, version)?;
        }
        Ok(())
    }

    /// The shred version that the votes and the block of a slot have, which later restarts do not change.
    #[must_use]
    pub fn shred_version_at(&self, of: Slot) -> u16 {
        let mut earlier = HardForks::default();
        for (slot, count) in self.parameters.hard_forks.iter().filter(|(slot, _)| *slot < of) {
            (0..count).for_each(|_| earlier.add(slot));
        }
        earlier.shred_version(&self.parameters.genesis_hash)
    }
}

fn reward_proofs(footer: &Footer) -> Vec<(Vote, &Aggregate)> {
    let skip = footer.skip_reward.iter().map(|(slot, votes)| (Vote::Skip(*slot), votes));
    skip.chain(footer.notarize_reward.iter().map(|(block, votes)| (Vote::Notarize(*block), votes))).collect()
}
