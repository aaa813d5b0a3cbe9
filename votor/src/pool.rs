//! The votes and certificates of one slot.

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

#[derive(Default)]
struct Tally {
    stake: u64,
    signatures: BTreeMap<Rank, Signature>,
}

/// What is known of a slot. The conflict rules leave a validator at most five votes in it.
#[derive(Default)]
pub(crate) struct Pool {
    votes: BTreeMap<Vote, Tally>,
    pub(crate) certificates: BTreeMap<Claim, Certificate>,
    /// Whether the fast path finalized its block, once one of the two has.
    pub(crate) fast: Option<bool>,
}

/// Whether no correct validator casts both of two different votes in one slot.
fn conflict(one: Vote, other: Vote) -> bool {
    match (one.min(other), one.max(other)) {
        (Vote::Notarize(_), Vote::Notarize(_) | Vote::Skip(_))
        | (Vote::Finalize(_), Vote::Skip(_) | Vote::NotarizeFallback(_) | Vote::SkipFallback(_))
        | (Vote::Skip(_), Vote::SkipFallback(_)) => true,
        (Vote::Notarize(block), Vote::NotarizeFallback(same)) => block == same,
        _ => false,
    }
}

/// Checks a validator's vote against the others that it has cast in the slot.
pub(crate) fn fits(vote: Vote, earlier: impl Iterator<Item = Vote>) -> Result<(), Refusal> {
    let is_fallback = |vote: Vote| usize::from(matches!(vote, Vote::NotarizeFallback(_)));
    let mut fallbacks = is_fallback(vote);
    for other in earlier {
        if other == vote {
            return Err(Refusal::Duplicate);
        }
        fallbacks += is_fallback(other);
        if conflict(vote, other) || fallbacks > FALLBACKS_MAX {
            return Err(Refusal::Conflict);
        }
    }
    Ok(())
}

impl Pool {
    pub(crate) fn admits(&self, rank: Rank, vote: Vote) -> Result<(), Refusal> {
        let earlier = self
            .votes
            .iter()
            .filter(|(_, tally)| tally.signatures.contains_key(&rank));
        fits(vote, earlier.map(|(vote, _)| *vote))
    }

    /// Counts a vote that it [admits](Self::admits).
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

    /// The stake behind a claim. Nobody casts both of its votes, so they add up.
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

    /// Whether a certificate would tell nothing new.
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
    pub(crate) fn certify(&self, claim: Claim, ranks: &Ranks, scheme: Scheme) -> Option<Certificate> {
        let is_enough = |stake| ranks.reaches(stake, claim.percent());
        if !is_enough(self.support(claim)) {
            return None;
        }

        let (plain, fallback) = claim.votes();
        let (signers, signature) = match (
            self.sum(plain, scheme),
            fallback.and_then(|vote| self.sum(vote, scheme)),
        ) {
            (Some((plain, one)), Some((fallback, other))) => {
                (Signers::new(plain, fallback), scheme.aggregate([one, other].iter()))
            }
            (Some((plain, sum)), None) => (Signers::new(plain, Vec::new()), sum),
            (None, Some((fallback, sum))) => (Signers::new(Vec::new(), fallback), sum),
            (None, None) => return None,
        };
        is_enough(ranks.stake_of(signers.all())).then_some(Certificate {
            claim,
            signature,
            signers,
        })
    }

    /// The proof that a footer carries for all who cast a vote, if anybody did.
    pub(crate) fn reward_proof(&self, vote: Vote, scheme: Scheme) -> Option<Aggregate> {
        let (ranks, sum) = self.sum(vote, scheme)?;
        Some(Aggregate {
            signature: scheme.compress(&sum),
            signers: Signers::new(ranks, Vec::new()),
        })
    }

    /// Who cast a vote, and the sum of their signatures. Validators can choose BLS keys that cancel out, and no verifier
    /// accepts a group whose sum is zero. Such a group counts as absent, as in Agave.
    fn sum(&self, vote: Vote, scheme: Scheme) -> Option<(Vec<Rank>, Signature)> {
        let signatures = &self.votes.get(&vote)?.signatures;
        let sum = scheme.aggregate(signatures.values());
        let is_zero = scheme == Scheme::Bls && sum == scheme.aggregate(std::iter::empty());
        (!is_zero).then(|| (signatures.keys().copied().collect(), sum))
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

    /// How far the slot's votes have come. A certificate counts for votes that did not arrive themselves.
    pub(crate) fn round(&self, slot: Slot, ranks: &Ranks) -> Round {
        let most = |is_wanted: fn(&Claim) -> bool| {
            let voted = self.votes.keys().flat_map(|vote| claims_of(*vote)).filter(is_wanted);
            let certified = self
                .certificates
                .values()
                .filter(|certificate| is_wanted(&certificate.claim));
            let certified = certified.map(|certificate| ranks.stake_of(certificate.signers.all()));
            let stake = voted
                .map(|claim| self.support(claim))
                .chain(certified)
                .max()
                .unwrap_or(0);
            (u128::from(stake) * 1_000 / u128::from(ranks.total().max(1))) as u16
        };
        let mut round = Round {
            slot: slot.get(),
            notarize: most(|claim| matches!(claim, Claim::Notarize(_) | Claim::FastFinalize(_))),
            notarize_fallback: most(|claim| claim.block().is_some()),
            finalize: most(|claim| matches!(claim, Claim::Finalize(_))),
            skip: most(|claim| matches!(claim, Claim::Skip(_))),
            ..Round::default()
        };
        round.outcome = match self.fast {
            Some(true) => Outcome::Fast,
            Some(false) => Outcome::Slow,
            None if self.certified().next().is_some() => Outcome::Notarized,
            None if self.has(Claim::Skip(slot)) => Outcome::Skipped,
            None => Outcome::Open,
        };
        round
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
