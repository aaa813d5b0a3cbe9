//! The nodes' stakes, requested from any node that serves JSON-RPC. Without an answer, the list is shown without stakes.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::mpsc::{Receiver, TryRecvError, sync_channel},
    time::{Duration, Instant},
};
use sundog_bootstrap::spy::Sighting;
use sundog_net::client::{Client, VoteAccounts};
use sundog_rpc::Commitment;
use sundog_types::Pubkey;

/// How often a live list asks again: rarely, since stakes change only once an epoch.
const ASK_EVERY: Duration = Duration::from_secs(30);
/// How long a node may take to answer.
const PATIENCE: Duration = Duration::from_secs(2);
/// How many nodes are asked at most until one answers.
const TRIES_MAX: usize = 5;

/// The stakes, as far as they are known.
#[derive(Default)]
pub(crate) struct Stakes {
    known: Option<BTreeMap<Pubkey, u64>>,
    under_way: Option<Receiver<Option<BTreeMap<Pubkey, u64>>>>,
    answered: Option<Instant>,
    tried: BTreeSet<SocketAddr>,
}

impl Stakes {
    /// Takes an answer if one has come, and asks again if it is time and some node can be asked.
    pub(crate) fn update(&mut self, sightings: &[Sighting]) {
        if let Some(under_way) = &self.under_way {
            match under_way.try_recv() {
                Ok(Some(stakes)) => {
                    self.known = Some(stakes);
                    self.answered = Some(Instant::now());
                    self.tried.clear();
                }
                Ok(None) | Err(TryRecvError::Disconnected) => {}
                Err(TryRecvError::Empty) => return,
            }
            self.under_way = None;
        }
        if self.answered.is_some_and(|at| at.elapsed() < ASK_EVERY) || self.tried.len() >= TRIES_MAX {
            return;
        }
        let untried = sightings.iter().filter_map(|s| s.addresses.rpc).find(|rpc| !self.tried.contains(rpc));
        if let Some(rpc) = untried {
            self.tried.insert(rpc);
            let (sender, receiver) = sync_channel(1);
            // The answer may take a while; the spy has pings to answer meanwhile.
            std::thread::spawn(move || sender.try_send(ask(rpc)));
            self.under_way = Some(receiver);
        }
    }

    /// Whether no request is in progress.
    pub(crate) const fn is_settled(&self) -> bool {
        self.under_way.is_none()
    }

    /// A node's stake in lamports; `None` if stakes are not known.
    pub(crate) fn of(&self, node: &Pubkey) -> Option<u64> {
        self.known.as_ref().map(|stakes| stakes.get(node).copied().unwrap_or(0))
    }
}

fn ask(rpc: SocketAddr) -> Option<BTreeMap<Pubkey, u64>> {
    let client = Client::with_timeout(&format!("http://{rpc}"), PATIENCE);
    read(&client.vote_accounts(Commitment::Finalized, false).ok()?)
}

/// Adds up the stakes by node, since a node may have several vote accounts.
fn read(accounts: &VoteAccounts) -> Option<BTreeMap<Pubkey, u64>> {
    let mut stakes = BTreeMap::<Pubkey, u64>::new();
    for account in accounts.all() {
        let stake = stakes.entry(account.node_pubkey.parse().ok()?).or_default();
        *stake = stake.saturating_add(account.activated_stake);
    }
    (!stakes.is_empty()).then_some(stakes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn read(answer: &Value) -> Option<BTreeMap<Pubkey, u64>> {
        super::read(&serde_json::from_value(answer.clone()).ok()?)
    }

    fn node(number: u8) -> Pubkey {
        Pubkey::new_from_array([number; 32])
    }

    #[test]
    fn vote_accounts_of_one_node_are_added_up_whether_they_vote_or_not() {
        let account = |number, stake: u64| json!({"nodePubkey": node(number).to_string(), "activatedStake": stake});
        let answer = json!({"current": [account(1, 5), account(2, 7)], "delinquent": [account(1, 3)]});
        let stakes = Stakes { known: read(&answer), ..Stakes::default() };
        assert_eq!([1, 2, 3].map(|n| stakes.of(&node(n))), [Some(8), Some(7), Some(0)]);
    }

    #[test]
    fn what_is_no_answer_gives_no_stakes() {
        for answer in [json!(null), json!({"current": []}), json!({"current": [{"nodePubkey": 5}]})] {
            assert_eq!(read(&answer), None, "{answer}");
        }
        assert_eq!(Stakes::default().of(&node(1)), None);
    }
}
