//! The nodes' stakes, requested from a node that serves JSON-RPC. Without a response, the list is shown without stakes.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::mpsc::{Receiver, TryRecvError, sync_channel},
    time::{Duration, Instant},
};
use sundog_client::{Client, VoteAccounts};
use sundog_console::remote::Contact;
use sundog_rpc::Commitment;
use sundog_startup::bootstrap::spy::Sighting;
use sundog_types::Pubkey;

/// How often a live list asks again: rarely, since stakes change only once an epoch.
const ASK_EVERY: Duration = Duration::from_secs(30);
/// How long a node may take to respond.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How many nodes a round asks at most. If none responds, the next round tries again.
const TRIES_MAX: usize = 5;
/// How many failed addresses are remembered, so that later rounds ask other nodes. When full, all get another chance.
const FAILED_MAX: usize = 256;
/// Enough for mainnet's vote accounts.
const RESPONSE_BYTES_MAX: u64 = 8 << 20;

/// The stakes, as far as they are known.
#[derive(Default)]
pub(crate) struct Stakes {
    known: Option<BTreeMap<Pubkey, u64>>,
    under_way: Option<Receiver<Option<BTreeMap<Pubkey, u64>>>>,
    schedule: Schedule,
}

/// Which node to ask, and when.
#[derive(Default)]
struct Schedule {
    round_began: Option<Instant>,
    tries_left: usize,
    /// The addresses that were asked since the last response.
    failed: BTreeSet<SocketAddr>,
}

impl Schedule {
    fn next(&mut self, now: Instant, candidates: &[SocketAddr]) -> Option<SocketAddr> {
        if self
            .round_began
            .is_none_or(|began| now.duration_since(began) >= ASK_EVERY)
        {
            self.round_began = Some(now);
            self.tries_left = TRIES_MAX;
            if candidates.iter().all(|rpc| self.failed.contains(rpc)) {
                self.failed.clear();
            }
        }
        if self.tries_left == 0 {
            return None;
        }
        if self.failed.len() == FAILED_MAX {
            self.failed.clear();
        }

        let rpc = *candidates.iter().find(|rpc| !self.failed.contains(rpc))?;
        self.failed.insert(rpc);
        self.tries_left -= 1;
        Some(rpc)
    }

    fn record_response(&mut self) {
        self.tries_left = 0;
        self.failed.clear();
    }
}

/// A node's RPC address, if it may be called.
pub(super) fn trusted_rpc(node: &Sighting) -> Option<SocketAddr> {
    Contact {
        identity: node.identity,
        gossip: node.addresses.gossip?,
        rpc: node.addresses.rpc,
    }
    .trusted_rpc()
}

/// The addresses to ask. Entrypoints come first, because the user chose them and any other node may make stakes up.
fn candidates(entrypoints: &[SocketAddr], sightings: &[Sighting]) -> Vec<SocketAddr> {
    let is_entrypoint = |node: &&Sighting| {
        node.addresses
            .gossip
            .is_some_and(|gossip| entrypoints.contains(&gossip))
    };
    let (chosen, others): (Vec<_>, Vec<_>) = sightings.iter().partition(is_entrypoint);
    chosen.into_iter().chain(others).filter_map(trusted_rpc).collect()
}

impl Stakes {
    /// Takes a response if one has come, and asks again if it is time and some node can be asked.
    pub(crate) fn update(&mut self, entrypoints: &[SocketAddr], sightings: &[Sighting]) {
        if let Some(under_way) = &self.under_way {
            match under_way.try_recv() {
                Ok(Some(stakes)) => {
                    self.known = Some(stakes);
                    self.schedule.record_response();
                }
                Ok(None) | Err(TryRecvError::Disconnected) => {}
                Err(TryRecvError::Empty) => return,
            }
            self.under_way = None;
        }

        if let Some(rpc) = self.schedule.next(Instant::now(), &candidates(entrypoints, sightings)) {
            let (sender, receiver) = sync_channel(1);
            // The response may take a while, and the spy has pings to answer meanwhile.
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
    let client = Client::untrusted(&format!("http://{rpc}"), TIMEOUT, RESPONSE_BYTES_MAX);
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
    use std::{io::Write as _, net::TcpListener};
    use sundog_types::peer::{Addresses, Version};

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
        let stakes = Stakes {
            known: read(&answer),
            ..Stakes::default()
        };
        assert_eq!([1, 2, 3].map(|n| stakes.of(&node(n))), [Some(8), Some(7), Some(0)]);
    }

    fn addresses(count: u16) -> Vec<SocketAddr> {
        (0..count)
            .map(|port| SocketAddr::from(([127, 0, 0, 1], port)))
            .collect()
    }

    /// The ports that are asked in a round in which no node responds.
    fn failing_round(schedule: &mut Schedule, now: Instant, candidates: &[SocketAddr]) -> Vec<u16> {
        std::iter::from_fn(|| schedule.next(now, candidates))
            .map(|rpc| rpc.port())
            .collect()
    }

    #[test]
    fn stakes_are_requested_again_after_every_node_has_failed() {
        let (mut schedule, start, candidates) = (Schedule::default(), Instant::now(), addresses(7));
        let mut round = |number: u32| failing_round(&mut schedule, start + ASK_EVERY * number, &candidates);
        assert_eq!(
            [0, 0, 1, 2].map(&mut round),
            [vec![0, 1, 2, 3, 4], vec![], vec![5, 6], vec![0, 1, 2, 3, 4]]
        );
    }

    #[test]
    fn a_response_ends_the_round() {
        let (mut schedule, start, candidates) = (Schedule::default(), Instant::now(), addresses(2));
        assert_eq!(schedule.next(start, &candidates), Some(candidates[0]));
        schedule.record_response();
        assert_eq!(schedule.next(start, &candidates), None);
        assert_eq!(schedule.next(start + ASK_EVERY, &candidates), Some(candidates[0]));
    }

    #[test]
    fn the_list_of_failed_addresses_is_bounded() {
        let (mut schedule, start, candidates) = (Schedule::default(), Instant::now(), addresses(1_000));
        for number in 0..100 {
            assert_eq!(
                failing_round(&mut schedule, start + ASK_EVERY * number, &candidates).len(),
                TRIES_MAX
            );
            assert!(schedule.failed.len() <= FAILED_MAX);
        }
    }

    #[test]
    fn entrypoints_are_asked_first_and_no_node_on_another_host_than_its_gossip() {
        let at = |host: u8, port: u16| SocketAddr::from(([127, 0, 0, host], port));
        let sighting = |(gossip, rpc): (u8, u8)| Sighting {
            identity: node(gossip),
            addresses: Addresses {
                gossip: Some(at(gossip, 8_000)),
                rpc: Some(at(rpc, 8_899)),
                ..Addresses::default()
            },
            version: Version::default(),
            shred_version: 1,
            outset_us: 0,
            seen_ago: Duration::ZERO,
            votes: 0,
            last_vote: None,
        };
        let sightings = [(1, 1), (2, 9), (3, 3)].map(sighting);
        assert_eq!(candidates(&[at(3, 8_000)], &sightings), [at(3, 8_899), at(1, 8_899)]);
    }

    #[test]
    fn a_redirect_is_not_followed() {
        let [node, other] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let (rpc, location) = (node.local_addr().unwrap(), other.local_addr().unwrap());
        let server = std::thread::spawn(move || {
            let (mut stream, _) = node.accept().unwrap();
            write!(
                stream,
                "HTTP/1.1 302 Found\r\nlocation: http://{location}/\r\ncontent-length: 0\r\n\r\n"
            )
            .unwrap();
            stream
        });
        assert_eq!(ask(rpc), None);
        server.join().unwrap();

        other.set_nonblocking(true).unwrap();
        assert!(other.accept().is_err());
    }

    #[test]
    fn what_is_no_answer_gives_no_stakes() {
        for answer in [
            json!(null),
            json!({"current": []}),
            json!({"current": [{"nodePubkey": 5}]}),
        ] {
            assert_eq!(read(&answer), None, "{answer}");
        }
        assert_eq!(Stakes::default().of(&node(1)), None);
    }
}
