//! The validators of a run: their stakes, where they are, and which are offline.

use rand::{SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use std::cmp::Reverse;
use sundog_types::{Pubkey, compact::CompactSort};

const OFFLINE_DRAWS_MAX: usize = 64;

/// A place that hosts validators.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Region {
    pub name: String,
    /// Latitude and longitude, in degrees.
    pub coordinates: Option<[f64; 2]>,
    /// Its relative share of the validators that have no location.
    pub node_weight: f64,
    /// Its relative share of their stake.
    pub stake_weight: f64,
    /// The round trip to each region, including itself.
    pub round_trips_ms: Vec<f64>,
}

/// The regions of a cluster.
pub type Geography = Vec<Region>;

/// A staked validator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validator {
    /// In lamports.
    pub stake: u64,
    /// An index into the [`Geography`], if its location is known.
    pub region: Option<usize>,
    pub online: bool,
}

impl Validator {
    /// An online validator without a location.
    #[must_use]
    pub const fn new(stake: u64) -> Self {
        Self {
            stake,
            region: None,
            online: true,
        }
    }
}

/// Validators, numbered from the largest stake down.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(crate) stakes: Vec<u64>,
    pub(crate) regions: Vec<usize>,
    pub(crate) online: Vec<bool>,
    pub(crate) geography: Geography,
}

impl Cluster {
    /// The most validators. Memory runs out long before their 16-bit numbers do.
    pub const NODES_MAX: usize = 10_000;

    /// Ranks the validators, and assigns a region to those that have none.
    ///
    /// # Panics
    /// Unless there are 2 to [`Self::NODES_MAX`] validators, all staked, with a total that fits 64 bits.
    #[must_use]
    pub fn new(mut validators: Vec<Validator>, geography: Geography) -> Self {
        assert!((2..=Self::NODES_MAX).contains(&validators.len()) && validators.iter().all(|each| each.stake > 0));
        validators.compact_sort_by_key(|validator| Reverse(validator.stake));
        Self {
            stakes: validators.iter().map(|validator| validator.stake).collect(),
            regions: locate(&validators, &geography),
            online: validators.iter().map(|validator| validator.online).collect(),
            geography,
        }
    }

    /// The number of validators, online or not.
    #[must_use]
    pub fn nodes(&self) -> usize {
        self.stakes.len()
    }

    /// The validators that are online.
    pub fn online_nodes(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes()).filter(|node| self.online[*node])
    }

    /// Takes a region offline. Returns whether it has any validators.
    pub fn stop_region(&mut self, region: usize) -> bool {
        for (online, home) in self.online.iter_mut().zip(&self.regions) {
            *online &= *home != region;
        }
        self.regions.contains(&region)
    }

    /// Takes random validators offline, until the offline stake is as near to `percent` as it gets without exceeding it.
    pub fn stop_stake(&mut self, percent: f64, seed: u64) {
        let target = (self.total_stake() as f64 * percent / 100.0) as u64;
        let wanted = target.saturating_sub(self.total_stake() - self.online_stake());
        let mut candidates: Vec<usize> = self.online_nodes().collect();
        let mut rng = ChaCha8Rng::seed_from_u64(seed);

        // In a small cluster, one draw can fall far short because the next validator is too large.
        let mut best = (wanted, self.online.clone());
        for _ in 0..OFFLINE_DRAWS_MAX {
            candidates.shuffle(&mut rng);
            let (mut shortfall, mut online) = (wanted, self.online.clone());
            for &node in &candidates {
                if let Some(rest) = shortfall.checked_sub(self.stakes[node]) {
                    (shortfall, online[node]) = (rest, false);
                }
            }
            best = best.min((shortfall, online));
            if shortfall <= wanted / 100 {
                break;
            }
        }
        self.online = best.1;
    }

    pub(crate) fn total_stake(&self) -> u64 {
        self.stakes.iter().sum()
    }

    pub(crate) fn online_stake(&self) -> u64 {
        self.online_nodes().map(|node| self.stakes[node]).sum()
    }
}

/// A node's identity and vote account. Keys descend, so Turbine breaks ties in stake the way that we number nodes.
pub(crate) fn key_of(node: usize) -> Pubkey {
    let mut bytes = [1; 32];
    bytes[..2].copy_from_slice(&(!(node as u16)).to_be_bytes());
    Pubkey::new_from_array(bytes)
}

pub(crate) fn node_of(key: &Pubkey) -> usize {
    let [high, low, ..] = key.to_bytes();
    usize::from(!u16::from_be_bytes([high, low]))
}

/// Each validator without a location goes to the region that lacks the most stake per open seat. From the largest
/// down, that matches both a region's share of the validators and its share of the stake.
fn locate(validators: &[Validator], geography: &[Region]) -> Vec<usize> {
    let unlocated = || validators.iter().filter(|validator| validator.region.is_none());
    let split = |amount: f64, weight: fn(&Region) -> f64| -> Vec<f64> {
        let total: f64 = geography.iter().map(weight).sum();
        geography.iter().map(|region| amount * weight(region) / total).collect()
    };
    let mut seats = split(unlocated().count() as f64, |region| region.node_weight);
    let mut lacking = split(unlocated().map(|validator| validator.stake as f64).sum(), |region| {
        region.stake_weight
    });

    let mut regions = Vec::new();
    for validator in validators {
        if let Some(region) = validator.region {
            regions.push(region);
            continue;
        }
        let stake = validator.stake as f64;
        let need = |region: &usize| (lacking[*region] - stake) / seats[*region].max(1.0);
        let open = (0..geography.len()).filter(|region| seats[*region] > 0.0);
        let region = open.max_by(|a, b| need(a).total_cmp(&need(b))).unwrap_or_default();
        seats[region] -= 1.0;
        lacking[region] -= stake;
        regions.push(region);
    }
    regions
}
