//! The votes and certificates of one slot.
//!
//! A *claim* is what a certificate proves. Its votes are of one *plain* kind, such as a skip vote, and for some claims
//! also of the matching fallback kind.

use crate::Refusal;
use std::collections::BTreeMap;
use sundog_types::{
    Slot,
    alpenglow::{Aggregate, BlockRef, Certificate, Claim, Rank, Ranks, Scheme, Signature, Signers, Vote},
    consensus_report::{Outcome, Round},
};

/// The most blocks of one slot for which a validator may cast notarize fallback votes.
pub(crate) const FALLBACKS_MAX: usize = 3;
/// The most certificates of a slot. Reaching it takes over 20 % Byzantine stake, and further ones are refused.
pub(crate) const CERTIFICATES_MAX: usize = 16;

/// The validators that cast one vote, and their stake.
#[derive(Default)]
struct Tally {
    stake: u64,
    signatures: BTreeMap<Rank, Signature>,
}

/// The votes and certificates of one slot. The conflict rules allow each validator at most five votes in it.
#[derive(Default)]
pub(crate) struct Pool {
    votes: BTreeMap<Vote, Tally>,
    pub(crate) certificates: BTreeMap<Claim, Certificate>,
    /// Once the slot's block is final, whether it took the fast path.
    pub(crate) fast: Option<bool>,
}

/// Whether two different votes in one slot cannot both come from an honest validator.
fn conflict(one: Vote, other: Vote) -> bool {
    // Ordering the pair lets each conflict be listed once.
    match (one.min(other), one.max(other)) {
        (Vote::Notarize(_), Vote::Notarize(_) | Vote::Skip(_))
        | (Vote::Finalize(_), Vote::Skip(_) | Vote::NotarizeFallback(_) | Vote::SkipFallback(_))
        | (Vote::Skip(_), Vote::SkipFallback(_)) => true,
        (Vote::Notarize(block), Vote::NotarizeFallback(same)) => block == same,
        _ => false,
    }
}

/// Checks a validator's vote against the others that it has cast in the slot.
pub(crate) fn check_conflicts(vote: Vote, earlier: impl Iterator<Item = Vote>) -> Result<(), Refusal> {
    let is_fallback = |vote: Vote| matches!(vote, Vote::NotarizeFallback(_));
    let mut fallbacks = usize::from(is_fallback(vote));
    for other in earlier {
        if other == vote {
            return Err(Refusal::Duplicate);
        }
        if is_fallback(other) {
            fallbacks += 1;
        }
        if conflict(vote, other) || fallbacks > FALLBACKS_MAX {
            return Err(Refusal::Conflict);
        }
    }
    Ok(())
}

impl Pool {
    /// Checks a vote against those that we have counted for the same rank.
    pub(crate) fn check_vote(&self, rank: Rank, vote: Vote) -> Result<(), Refusal> {
        let earlier = self
            .votes
            .iter()
            .filter(|(_, tally)| tally.signatures.contains_key(&rank))
            .map(|(vote, _)| *vote);
        check_conflicts(vote, earlier)
    }

    /// Counts a vote that passed [`Self::check_vote`].
    pub(crate) fn count(&mut self, rank: Rank, stake: u64, vote: Vote, signature: Signature) {
        let tally = self.votes.entry(vote).or_default();
        assert!(tally.signatures.insert(rank, signature).is_none(), "a vote counts once");
        tally.stake += stake;
    }

    pub(crate) fn forget_votes(&mut self) {
        self.votes.clear();
    }

    pub(crate) fn stake(&self, vote: Vote) -> u64 {
        self.votes.get(&vote).map_or(0, |tally| tally.stake)
    }

    /// The stake behind a claim. Its plain and its fallback vote conflict, so adding them counts no validator twice.
    pub(crate) fn support(&self, claim: Claim) -> u64 {
        let (plain, fallback) = claim.votes();
        self.stake(plain) + fallback.map_or(0, |vote| self.stake(vote))
    }

    /// The blocks with notarize votes, and their stake.
    pub(crate) fn notarized(&self) -> impl Iterator<Item = (BlockRef, u64)> {
        self.votes.iter().filter_map(|(vote, tally)| match vote {
            Vote::Notarize(block) => Some((*block, tally.stake)),
            _ => None,
        })
    }

    pub(crate) fn has(&self, claim: Claim) -> bool {
        self.certificates.contains_key(&claim)
    }

    /// Whether a certificate is unnecessary: we have it or a stronger one, or the pool is full.
    pub(crate) fn covers(&self, claim: Claim) -> bool {
        let is_implied =
            matches!(claim, Claim::NotarizeFallback(block) if self.certified().any(|known| known == block));
        is_implied || self.has(claim) || self.certificates.len() >= CERTIFICATES_MAX
    }

    /// The blocks that may be built on.
    pub(crate) fn certified(&self) -> impl Iterator<Item = BlockRef> {
        self.certificates.keys().filter_map(Claim::block)
    }

    /// The block that its certificates finalize, and whether on the fast path.
    pub(crate) fn finalized(&self) -> Option<(BlockRef, bool)> {
        self.certificates.keys().find_map(|claim| match *claim {
            Claim::FastFinalize(block) => Some((block, true)),
            Claim::Notarize(block) if self.has(Claim::Finalize(block.slot)) => Some((block, false)),
            _ => None,
        })
    }

    /// Aggregates the votes for a claim, if they have enough stake.
    pub(crate) fn build_certificate(&self, claim: Claim, ranks: &Ranks, scheme: Scheme) -> Option<Certificate> {
        let is_enough = |stake| ranks.reaches(stake, claim.percent());
        if !is_enough(self.support(claim)) {
            return None;
        }

        let (plain_vote, fallback_vote) = claim.votes();
        let plain = self.aggregate(plain_vote, scheme);
        let fallback = fallback_vote.and_then(|vote| self.aggregate(vote, scheme));
        let (signers, signature) = match (plain, fallback) {
            (Some((plain, plain_sum)), Some((fallback, fallback_sum))) => (
                Signers::new(plain, fallback),
                scheme.aggregate([plain_sum, fallback_sum].iter()),
            ),
            (Some((plain, sum)), None) => (Signers::new(plain, Vec::new()), sum),
            (None, Some((fallback, sum))) => (Signers::new(Vec::new(), fallback), sum),
            (None, None) => return None,
        };

        // Count again, because a group whose signatures cancel out was left out.
        if !is_enough(ranks.stake_of(signers.all())) {
            return None;
        }
        Some(Certificate {
            claim,
            signature,
            signers,
        })
    }

    /// The footer's reward proof for the validators that cast `vote`, if there are any.
    pub(crate) fn reward_proof(&self, vote: Vote, scheme: Scheme) -> Option<Aggregate> {
        let (ranks, sum) = self.aggregate(vote, scheme)?;
        Some(Aggregate {
            signature: scheme.compress(&sum),
            signers: Signers::new(ranks, Vec::new()),
        })
    }

    /// The ranks that cast `vote`, and the sum of their signatures.
    fn aggregate(&self, vote: Vote, scheme: Scheme) -> Option<(Vec<Rank>, Signature)> {
        let signatures = &self.votes.get(&vote)?.signatures;
        let sum = scheme.aggregate(signatures.values());

        // Validators can choose BLS keys that cancel out, and no verifier accepts a group whose sum is zero. Such a
        // group counts as absent, as in Agave.
        if scheme == Scheme::Bls && sum == scheme.aggregate(std::iter::empty()) {
            return None;
        }
        Some((signatures.keys().copied().collect(), sum))
    }

    /// Checks the pool of a slot whose validators have `total` stake.
    pub(crate) fn check_invariants(&self, slot: Slot, total: u64) {
        assert!(
            self.certificates.len() <= CERTIFICATES_MAX,
            "votor: slot {slot} has too many certificates"
        );
        let mut initial: u64 = 0;
        for (vote, tally) in &self.votes {
            if matches!(vote, Vote::Notarize(_) | Vote::Skip(_)) {
                initial = initial.saturating_add(tally.stake);
            }
        }
        assert!(
            initial <= total,
            "votor: a validator's initial vote in slot {slot} must count once"
        );
    }

    /// The slot's progress, for reports.
    pub(crate) fn round(&self, slot: Slot, ranks: &Ranks) -> Round {
        let outcome = match self.fast {
            Some(true) => Outcome::Fast,
            Some(false) => Outcome::Slow,
            None if self.certified().next().is_some() => Outcome::Notarized,
            None if self.has(Claim::Skip(slot)) => Outcome::Skipped,
            None => Outcome::Open,
        };
        Round {
            slot: slot.get(),
            notarize: self.best_permille(ranks, |claim| {
                matches!(claim, Claim::Notarize(_) | Claim::FastFinalize(_))
            }),
            notarize_fallback: self.best_permille(ranks, |claim| claim.block().is_some()),
            finalize: self.best_permille(ranks, |claim| matches!(claim, Claim::Finalize(_))),
            skip: self.best_permille(ranks, |claim| matches!(claim, Claim::Skip(_))),
            outcome,
        }
    }

    /// The most stake behind any wanted claim, in thousandths of the total.
    fn best_permille(&self, ranks: &Ranks, is_wanted: fn(&Claim) -> bool) -> u16 {
        let mut stake = 0;
        for claim in self.votes.keys().flat_map(|vote| claims_of(*vote)) {
            if is_wanted(&claim) {
                stake = stake.max(self.support(claim));
            }
        }

        // A certificate may include votes that never reached us.
        for certificate in self.certificates.values() {
            if is_wanted(&certificate.claim) {
                stake = stake.max(ranks.stake_of(certificate.signers.all()));
            }
        }

        (u128::from(stake) * 1_000 / u128::from(ranks.total().max(1))) as u16
    }
}

/// The claims that a vote counts for, the strongest first.
pub(crate) fn claims_of(vote: Vote) -> impl Iterator<Item = Claim> {
    let claims = match vote {
        Vote::Notarize(block) => {
            [Claim::FastFinalize, Claim::Notarize, Claim::NotarizeFallback].map(|claim| Some(claim(block)))
        }
        Vote::NotarizeFallback(block) => [Some(Claim::NotarizeFallback(block)), None, None],
        Vote::Finalize(slot) => [Some(Claim::Finalize(slot)), None, None],
        Vote::Skip(slot) | Vote::SkipFallback(slot) => [Some(Claim::Skip(slot)), None, None],
    };
    claims.into_iter().flatten()
}
