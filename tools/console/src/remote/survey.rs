//! Probes the nodes in gossip once a second, and reads their stakes.

use super::{
    members::Member,
    probe::{Contact, Probe, TIMEOUT},
};
use std::{
    cmp::Reverse,
    collections::BTreeMap,
    io,
    sync::{
        Arc, Mutex,
        mpsc::{Receiver, sync_channel},
    },
    thread,
    time::{Duration, Instant},
};
use sundog_client::{Client, operator::Operator};
use sundog_rpc::Commitment;
use sundog_types::{LAMPORTS_PER_SOL, Pubkey, lock};

/// The most nodes that are followed, each by a thread. Those that are known or staked come first.
pub(super) const NODES_MAX: usize = 256;
/// How many nodes a round asks for the stakes.
const STAKE_SOURCES_MAX: usize = 3;
/// Enough for mainnet's vote accounts.
const VOTE_ACCOUNTS_BYTES_MAX: u64 = 8 << 20;
const SURVEY_EVERY: Duration = Duration::from_secs(1);
/// An unstaked node that has left gossip is dropped after this much silence. A restart takes less.
const FORGET_AFTER: Duration = Duration::from_secs(60);

/// What the console's listener in gossip has found.
#[derive(Clone, Debug, Default)]
pub struct GossipView {
    pub contacts: Vec<Contact>,
    /// Why there are none, once that is known.
    pub silence: Option<String>,
}

/// The result of one round.
pub(super) struct Survey {
    /// In no particular order.
    pub members: Vec<Member>,
    /// Why no node responds, if none does.
    pub silence: Option<String>,
    /// Whether nodes were left out because there are too many.
    pub is_truncated: bool,
}

#[derive(Clone, Default)]
struct Stake {
    vote_account: String,
    lamports: u64,
}

pub(super) struct Surveyor {
    gossip: Arc<Mutex<GossipView>>,
    operator: Option<Operator>,
    probes: BTreeMap<Pubkey, Probe>,
    /// By identity. They outlast the nodes that reported them, because a halt is explained by stake.
    stakes: BTreeMap<Pubkey, Stake>,
}

impl Surveyor {
    pub(super) fn new(gossip: Arc<Mutex<GossipView>>, operator: Option<Operator>) -> Self {
        Self {
            gossip,
            operator,
            probes: BTreeMap::new(),
            stakes: BTreeMap::new(),
        }
    }

    /// Surveys on a thread of its own, which waits while its last survey has not been taken.
    pub(super) fn start(mut self) -> io::Result<Receiver<Survey>> {
        let (sender, surveys) = sync_channel(1);
        thread::Builder::new().name("survey".into()).spawn(move || {
            loop {
                let began = Instant::now();
                if sender.send(self.survey()).is_err() {
                    return;
                }
                thread::sleep(SURVEY_EVERY.saturating_sub(began.elapsed()));
            }
        })?;
        Ok(surveys)
    }

    fn survey(&mut self) -> Survey {
        let GossipView { contacts, silence } = lock(&self.gossip).clone();
        let is_truncated = !self.admit(contacts);

        let operator = self.operator.as_ref();
        thread::scope(|scope| {
            for probe in self.probes.values_mut() {
                // Without a thread, the node keeps its last state until the next round.
                let _ = thread::Builder::new()
                    .name("probe".into())
                    .spawn_scoped(scope, move || probe.poll(operator));
            }
        });
        self.read_stakes();

        let members = self.members();
        let first_silence = || self.probes.values().find_map(|probe| probe.silence.clone());
        let silence = silence.or_else(|| Some(format!("a node is in gossip, but {}", first_silence()?)));
        Survey {
            silence: silence.filter(|_| !members.iter().any(Member::is_up)),
            members,
            is_truncated,
        }
    }

    /// Follows the nodes in gossip, and forgets those that have left. Returns whether all had room.
    fn admit(&mut self, mut contacts: Vec<Contact>) -> bool {
        let stakes = &self.stakes;
        self.probes.retain(|identity, probe| {
            let is_in_gossip = contacts.iter().any(|contact| contact.identity == *identity);
            is_in_gossip || stakes.contains_key(identity) || probe.answered.elapsed() < FORGET_AFTER
        });

        contacts.sort_by_key(|contact| Reverse(stakes.get(&contact.identity).map(|stake| stake.lamports)));
        let mut had_room = true;
        for contact in contacts {
            if let Some(probe) = self.probes.get_mut(&contact.identity) {
                probe.move_to(contact);
            } else if self.probes.len() < NODES_MAX {
                self.probes.insert(contact.identity, Probe::new(contact));
            } else {
                had_room = false;
            }
        }
        had_room
    }

    /// Asks the heaviest node that keeps up. One that is still replaying would report the stakes of an old epoch.
    fn read_stakes(&mut self) {
        let responsive = self.probes.values().filter(|probe| probe.silence.is_none());
        let mut contacts = Vec::from_iter(responsive.filter_map(|probe| Some(probe.observation.as_ref()?.contact)));
        contacts.sort_by_key(|contact| Reverse(self.stakes.get(&contact.identity).map(|stake| stake.lamports)));

        let addresses = contacts.iter().filter_map(Contact::trusted_rpc);
        let mut clients = addresses
            .take(STAKE_SOURCES_MAX)
            .map(|address| Client::untrusted(&format!("http://{address}"), TIMEOUT, VOTE_ACCOUNTS_BYTES_MAX));
        let Some(client) = clients.find(|client| self.stakes.is_empty() || client.is_healthy()) else {
            return;
        };
        let Ok(accounts) = client.vote_accounts(Commitment::Confirmed, false) else {
            return;
        };

        let mut accounts = Vec::from_iter(accounts.all().filter(|account| account.activated_stake > 0));
        accounts.sort_by_key(|account| Reverse(account.activated_stake));
        self.stakes.clear();
        for account in accounts.into_iter().take(NODES_MAX) {
            let Ok(identity) = account.node_pubkey.parse() else {
                continue;
            };
            let first = || Stake {
                vote_account: account.vote_pubkey.clone(),
                lamports: 0,
            };
            let stake = self.stakes.entry(identity).or_insert_with(first);
            stake.lamports = stake.lamports.saturating_add(account.activated_stake);
        }
    }

    /// The nodes that have ever answered, and the validators that have not.
    fn members(&self) -> Vec<Member> {
        let answered = self
            .probes
            .iter()
            .filter(|(_, probe)| probe.observation.is_some())
            .map(|(identity, _)| identity);
        let mut members = BTreeMap::new();
        for identity in answered.chain(self.stakes.keys()) {
            let (probe, stake) = (self.probes.get(identity), self.stakes.get(identity));
            let member = Member {
                identity: *identity,
                first_address: probe.map(|probe| probe.first_address),
                observation: probe.and_then(|probe| probe.observation.clone()),
                silence: probe.map_or(Some("it is not in gossip".to_owned()), |probe| probe.silence.clone()),
                vote_account: stake.map(|stake| stake.vote_account.clone()),
                stake_sol: stake.map_or(0, |stake| stake.lamports.div_ceil(LAMPORTS_PER_SOL)),
                has_left: false,
            };
            members.insert(identity, member);
        }
        members.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn beyond_the_limit_a_staked_node_is_followed_before_a_stranger() {
        let contact = |number: usize| {
            let mut identity = [0; 32];
            identity[..8].copy_from_slice(&number.to_le_bytes());
            Contact {
                identity: identity.into(),
                gossip: ([127, 0, 0, 1], 1).into(),
                rpc: None,
            }
        };
        let mut surveyor = Surveyor::new(Arc::default(), None);
        surveyor.stakes.insert(contact(NODES_MAX).identity, Stake::default());

        assert!(!surveyor.admit((0..=NODES_MAX).map(contact).collect()));
        assert_eq!(surveyor.probes.len(), NODES_MAX);
        assert!(surveyor.probes.contains_key(&contact(NODES_MAX).identity));
    }
}
