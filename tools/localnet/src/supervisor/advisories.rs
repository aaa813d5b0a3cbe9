//! Warns about chain state that would otherwise surprise the user of a running localnet: delegations that will halt it
//! or take several epochs, and a Clock sysvar that lags or stands still.

use super::slow_stake::SlowStake;
use crate::genesis::outside_stake;
use solana_account::Account;
use solana_sdk_ids::stake;
use solana_stake_interface::state::Delegation;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};
use sundog_cheats::detached;
use sundog_client::{Client, VoteAccount, VoteAccounts};
use sundog_console::{cluster::Cluster, staking::has_supermajority};
use sundog_os::clock::unix_ms;
use sundog_rpc::Commitment;
use sundog_types::{LAMPORTS_PER_SOL, Pubkey};

const INTERVAL_MIN: Duration = Duration::from_secs(2);
const INTERVAL_MAX: Duration = Duration::from_secs(10);
/// A slow check delays the next one by this multiple of its duration, so thousands of stake accounts cost little.
const REST_FACTOR: u32 = 20;
/// Commands wait while a node is polled.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The clock lag or lead that is worth a notice, in seconds.
const LAG_SECONDS_MIN: u64 = 10;
/// A validator is delinquent after this many slots without a vote, as in `getVoteAccounts`.
const DELINQUENT_SLOTS: u64 = 128;

/// Polls a node, and reports each problem once.
pub(crate) struct Advisories {
    due: Instant,
    turn: usize,
    last_slot: Option<u64>,
    stake_warned: bool,
    slow_stake: SlowStake,
    watches_clock: bool,
    stopped_clock: StoppedClock,
}

impl Advisories {
    pub(crate) fn new(clock_catches_up: bool) -> Self {
        Self {
            due: Instant::now(),
            turn: 0,
            last_slot: None,
            stake_warned: false,
            slow_stake: SlowStake::default(),
            watches_clock: !clock_catches_up,
            stopped_clock: StoppedClock::default(),
        }
    }

    /// New warnings, if a check is due.
    pub(crate) fn check(&mut self, cluster: &Cluster) -> Vec<String> {
        let started = Instant::now();
        if started < self.due {
            return Vec::new();
        }
        // Stay with one node while it responds: alternating with one that lags would repeat warnings.
        let node = cluster.awake(self.turn % cluster.nodes.len());
        let warnings = node.and_then(|node| self.poll(&Client::with_timeout(&node.supervisor_rpc(), TIMEOUT), cluster));
        if warnings.is_none() {
            self.turn += 1;
        }
        self.due = started + (started.elapsed() * REST_FACTOR).clamp(INTERVAL_MIN, INTERVAL_MAX);
        warnings.unwrap_or_default()
    }

    fn poll(&mut self, client: &Client, cluster: &Cluster) -> Option<Vec<String>> {
        let votes = client.vote_accounts(Commitment::Processed, true).ok()?;
        let stakes = client.program_accounts(&stake::ID, Commitment::Processed, None).ok()?;
        let clock = crate::supervisor::clock_wait::ledger_clock(client, Commitment::Processed)?;
        let slot = clock.slot;
        let time = clock.unix_timestamp.cast_unsigned();
        let now = unix_ms() / 1_000;

        let markers = client
            .program_accounts(&sundog_cheats::PROGRAM, Commitment::Processed, Some(1))
            .ok()?;
        let delegations = counted_delegations(&stakes, &markers);

        let stake = self.stake_warning(&delegations, &voters(&votes, slot, cluster));
        let slow = self.slow_stake.notices(&delegations, &votes, clock.epoch);
        let lagging = self.clock_notice(slot, now.saturating_sub(time));
        let stopped = self.stopped_clock.warning(slot, time, now);
        Some(stake.into_iter().chain(slow).chain(lagging).chain(stopped).collect())
    }

    /// Looks at the stakes as they will be once all warm-ups and cool-downs have ended.
    fn stake_warning(&mut self, delegations: &[Delegation], voters: &BTreeMap<String, bool>) -> Option<String> {
        let total = |is_voting: bool| {
            let lasting = delegations
                .iter()
                .filter(|delegation| delegation.deactivation_epoch == u64::MAX);
            let chosen =
                lasting.filter(|delegation| voters.get(&delegation.voter_pubkey.to_string()) == Some(&is_voting));
            chosen.map(|delegation| delegation.stake).fold(0, u64::saturating_add)
        };
        let voting = total(true);
        let silent = total(false);
        let will_halt = !has_supermajority(voting, silent);
        let was_warned = std::mem::replace(&mut self.stake_warned, will_halt);
        (will_halt && !was_warned).then(|| {
            format!(
                "warning: {} SOL is delegated to vote accounts that do not vote, and {} SOL to those that do; the \
                 localnet halts when the voters hold two thirds of the active stake or less; deactivate that stake, \
                 delegate more to the localnet's validators, or start over with --reset and larger --stakes",
                silent / LAMPORTS_PER_SOL,
                voting / LAMPORTS_PER_SOL
            )
        })
    }

    fn clock_notice(&mut self, slot: u64, lag_seconds: u64) -> Option<String> {
        // The clock of a stalled chain is old for another reason.
        let advances = self.last_slot.replace(slot).is_some_and(|last| slot > last);
        if !self.watches_clock || !advances || lag_seconds < LAG_SECONDS_MIN {
            return None;
        }
        self.watches_clock = false;
        Some(format!(
            "the Clock sysvar is {lag_seconds} s behind: this chain follows Solana's drift rule and catches up by \
             about 1.5 s per second; --reset starts over at the current time"
        ))
    }
}

/// Notices a Clock sysvar that waits for the machine's clock, because it never goes back.
#[derive(Default)]
struct StoppedClock {
    /// The slot and the Unix time that it showed at the last poll.
    last: Option<(u64, u64)>,
    is_reported: bool,
}

impl StoppedClock {
    fn warning(&mut self, slot: u64, time: u64, now: u64) -> Option<String> {
        let (last_slot, last_time) = self.last.replace((slot, time))?;
        let lead = time.saturating_sub(now);
        if lead < LAG_SECONDS_MIN {
            self.is_reported = false;
            return None;
        }
        if self.is_reported || slot <= last_slot || time != last_time {
            return None;
        }

        self.is_reported = true;
        Some(clock_lead_warning(lead))
    }
}

/// The warning for `status`, if a localnet's Clock sysvar is in the future.
pub fn clock_ahead(cluster: &Cluster) -> Option<String> {
    let client = Client::with_timeout(&cluster.own_awake().next()?.rpc, TIMEOUT);
    let time = super::clock_wait::ledger_clock(&client, Commitment::Processed)?
        .unix_timestamp
        .cast_unsigned();
    let lead = time.saturating_sub(unix_ms() / 1_000);
    // A fault may skew the clock on purpose.
    (lead >= LAG_SECONDS_MIN && cluster.network.faults.is_empty()).then(|| clock_lead_warning(lead))
}

fn clock_lead_warning(lead_seconds: u64) -> String {
    format!(
        "warning: the Clock sysvar is {lead_seconds} s ahead of this machine's clock, which may have been set back, and \
         may stand still until that clock catches up; correct the machine's time, or start over with --reset"
    )
}

/// The delegations that consensus counts: all but those that a fork or a cheatcode has marked as detached.
fn counted_delegations(stakes: &[(Pubkey, Account)], markers: &[(Pubkey, Account)]) -> Vec<Delegation> {
    let markers = BTreeSet::from_iter(markers.iter().map(|(address, _)| address));
    let counted = stakes
        .iter()
        .filter(|(address, _)| !markers.contains(&detached::marker(address).0));
    counted
        .filter_map(|(_, account)| outside_stake::delegation(account))
        .collect()
}

/// Whether each vote account in a `getVoteAccounts` response votes. The localnet's own nodes count even while they are
/// down, and a cloned account's last vote may be in the future.
fn voters(accounts: &VoteAccounts, slot: u64, cluster: &Cluster) -> BTreeMap<String, bool> {
    let recent = slot.saturating_sub(DELINQUENT_SLOTS) + 1..=slot;
    let mut voters = BTreeMap::new();
    for VoteAccount {
        vote_pubkey, last_vote, ..
    } in accounts.all()
    {
        let is_own = cluster
            .nodes
            .iter()
            .any(|node| node.vote_account.as_ref() == Some(vote_pubkey));
        voters.insert(vote_pubkey.clone(), is_own || recent.contains(last_vote));
    }
    voters
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_console::cluster::ClusterNode;

    use serde_json::json;
    use solana_address::Address;
    use solana_stake_interface::state::StakeStateV2;

    #[test]
    fn a_delegation_that_will_halt_the_localnet_is_reported_once() {
        let [own, joined, cloned, closed] = [1, 2, 3, 4].map(|byte| Address::new_from_array([byte; 32]));
        let node = ClusterNode {
            vote_account: Some(own.to_string()),
            ..ClusterNode::default()
        };
        let vote = |address: Address, slot: u64| json!({"votePubkey": address.to_string(), "lastVote": slot});
        let response = json!({"current": [vote(joined, 499), vote(cloned, 400_000_000)], "delinquent": [vote(own, 1)]});
        let voters = voters(
            &serde_json::from_value(response).unwrap(),
            500,
            &Cluster {
                nodes: vec![node],
                ..Cluster::default()
            },
        );
        let to = |voter, sol: u64| Delegation::new(&voter, sol * LAMPORTS_PER_SOL, 0);
        let mut advisories = Advisories::new(true);
        let mut warning = |added| advisories.stake_warning(&[to(own, 2_000), added], &voters);
        let leaving = Delegation {
            deactivation_epoch: 1,
            ..to(cloned, 5_000)
        };
        for harmless in [to(cloned, 999), to(joined, 5_000), to(closed, 5_000), leaving] {
            assert_eq!(warning(harmless), None);
            assert!(warning(to(cloned, 1_000)).is_some_and(|line| line.starts_with("warning: 1000 SOL")));
            assert_eq!(warning(to(cloned, 1_000)), None);
        }
    }

    #[test]
    fn a_lagging_clock_is_reported_once_and_only_under_the_drift_rule() {
        for catches_up in [false, true] {
            let mut advisories = Advisories::new(catches_up);
            let polls = [(1, 0), (2, 9), (2, 60), (3, 60), (4, 60)];
            let notices = polls.map(|(slot, lag)| advisories.clock_notice(slot, lag).is_some());
            assert_eq!(notices, [false, false, false, !catches_up, false]);
        }
    }

    #[test]
    fn a_clock_that_stands_still_in_the_future_is_reported_once_for_each_setback() {
        let mut clock = StoppedClock::default();
        let mut warns = |slot, time, now| clock.warning(slot, time, now).is_some();
        for slot in [10, 20] {
            assert!(!warns(slot, 5_000, 5_000));
            assert!(!warns(slot + 1, 5_002, 1_400), "it still ticks");
            assert!(!warns(slot + 1, 5_002, 1_402), "the chain has stalled");
            assert!(warns(slot + 2, 5_002, 1_404));
            assert!(!warns(slot + 3, 5_002, 1_406));
        }
    }

    #[test]
    fn stake_that_a_fork_imported_does_not_count() {
        let address = Address::new_from_array([1; 32]);
        let state = StakeStateV2::Stake(Default::default(), Default::default(), Default::default());
        let data = bincode::serialize(&state).expect("plain values");
        let stakes = [(
            address,
            Account {
                lamports: 1,
                data,
                owner: stake::ID,
                ..Account::default()
            },
        )];

        assert_eq!(counted_delegations(&stakes, &[]).len(), 1);
        assert_eq!(
            counted_delegations(&stakes, &[(detached::marker(&address).0, Account::default())]),
            []
        );
    }
}
