//! The validators of an epoch in the order that certificates use, and the checks on certificates.

use super::{BlsCache, Certificate, Key, Rank, Scheme, Signature, Signers, Vote};
use crate::{
    Pubkey, StakeThreshold,
    compact::{CompactCollect, CompactSort},
};
use std::{cmp::Reverse, collections::BTreeMap};

/// A validator that may vote in an epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub vote_account: Pubkey,
    pub node: Pubkey,
    /// In lamports.
    pub stake: u64,
    pub key: Key,
}

/// The validators of an epoch, by rank.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ranks {
    members: Vec<Member>,
    by_node: BTreeMap<Pubkey, Rank>,
    /// The identities that members have taken since the epoch's stakes were fixed. Each member has at most one.
    successors: BTreeMap<Rank, Pubkey>,
    total: u64,
}

/// Why a certificate proves nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CertificateError {
    /// Its bitmap is longer than the list of validators, or has fallback votes where none count.
    #[error("its signer bitmap does not fit the epoch's validators")]
    Signers,
    /// Its signers have too little stake.
    #[error("its signers have too little stake")]
    Stake,
    /// Its aggregate signature is invalid.
    #[error("its signature is invalid")]
    Signature,
}

impl Ranks {
    /// Ranks validators by stake, then by key. All that share a key or an identity are left out.
    ///
    /// # Panics
    /// If there are more than 65,535. An epoch admits 2,000.
    #[must_use]
    pub fn new(mut members: Vec<Member>) -> Self {
        members.retain(|member| member.stake > 0);
        let mut uses = BTreeMap::<Vec<u8>, usize>::new();
        let names = |member: &Member| [member.key.bytes().to_vec(), member.node.to_bytes().to_vec()];
        members
            .iter()
            .flat_map(names)
            .for_each(|name| *uses.entry(name).or_default() += 1);
        members.retain(|member| names(member).iter().all(|name| uses[name] == 1));
        members.compact_sort_by_key(|member| (Reverse(member.stake), *member.key.bytes()));
        assert!(Rank::try_from(members.len()).is_ok(), "every validator has a rank");
        let by_node = members.iter().map(|member| member.node).zip(0..).collect_map();
        let total = members.iter().map(|member| member.stake).fold(0, u64::saturating_add);
        Self {
            members,
            by_node,
            successors: BTreeMap::new(),
            total,
        }
    }

    /// Lets a member's new identity send its votes too. It replaces that member's earlier successor. An identity that
    /// already has a rank keeps that one.
    pub fn add_successor(&mut self, rank: Rank, node: Pubkey) {
        if self.by_node.contains_key(&node) {
            return;
        }
        if let Some(earlier) = self.successors.insert(rank, node) {
            self.by_node.remove(&earlier);
        }
        self.by_node.insert(node, rank);
    }

    /// The identity that a member has taken since the epoch's stakes were fixed.
    #[must_use]
    pub fn successor(&self, rank: Rank) -> Option<&Pubkey> {
        self.successors.get(&rank)
    }

    /// The validators, by rank.
    #[must_use]
    pub fn members(&self) -> &[Member] {
        &self.members
    }

    /// The validator with a rank.
    #[must_use]
    pub fn get(&self, rank: Rank) -> Option<&Member> {
        self.members.get(usize::from(rank))
    }

    /// The rank of the validator with this identity, which may be a successor.
    #[must_use]
    pub fn of_node(&self, node: &Pubkey) -> Option<Rank> {
        self.by_node.get(node).copied()
    }

    /// The stake of all, in lamports.
    #[must_use]
    pub const fn total(&self) -> u64 {
        self.total
    }

    /// The stake of some ranks, in lamports.
    #[must_use]
    pub fn stake_of(&self, ranks: impl Iterator<Item = Rank>) -> u64 {
        ranks
            .filter_map(|rank| self.get(rank))
            .map(|member| member.stake)
            .fold(0, u64::saturating_add)
    }

    /// Whether some stake is at least `percent` of the total.
    #[must_use]
    pub fn reaches(&self, stake: u64, percent: u8) -> bool {
        StakeThreshold::AtLeastPercent(percent).is_met(stake, self.total)
    }

    /// Checks a certificate for a slot of this epoch.
    ///
    /// # Errors
    /// The first check that fails.
    pub fn verify(
        &self,
        certificate: &Certificate,
        scheme: Scheme,
        shred_version: u16,
    ) -> Result<(), CertificateError> {
        self.verify_cached(certificate, &BlsCache::new(scheme), shred_version)
    }

    /// As [`Self::verify`], with the votes that a node already knows.
    pub fn verify_cached(
        &self,
        certificate: &Certificate,
        bls: &BlsCache,
        shred_version: u16,
    ) -> Result<(), CertificateError> {
        let Certificate {
            claim,
            signature,
            signers,
        } = certificate;
        if !self.reaches(self.stake_of(signers.all()), claim.percent()) {
            return Err(CertificateError::Stake);
        }
        self.verify_votes(claim.votes(), (signers, signature), bls, shred_version)
    }

    /// Checks that some ranks cast a vote, or its fallback, whatever their stake. It skips work for votes that the node
    /// already knows.
    ///
    /// # Errors
    /// The first check that fails.
    pub fn verify_votes(
        &self,
        votes: (Vote, Option<Vote>),
        signed: (&Signers, &Signature),
        bls: &BlsCache,
        shred_version: u16,
    ) -> Result<(), CertificateError> {
        let (plain, fallback) = votes;
        let (signers, signature) = signed;
        if signers.length() > self.members.len() || signers.fallback().is_some() && fallback.is_none() {
            return Err(CertificateError::Signers);
        }
        let keys = |ranks: &[Rank]| ranks.iter().map(|rank| &self.members[usize::from(*rank)].key).collect();
        let plain = plain.payload(shred_version);
        let fallback = fallback.map(|vote| vote.payload(shred_version)).unwrap_or_default();
        let groups = [
            (&plain[..], keys(signers.plain())),
            (&fallback[..], keys(signers.fallback().unwrap_or_default())),
        ];
        if bls.holds(&groups, signature) {
            Ok(())
        } else {
            Err(CertificateError::Signature)
        }
    }
}
