//! Whether a rule's fact is true at this moment.

use crate::{
    Broken, Level, Life, Rule, Stage, Transfers,
    balance::Balance,
    client::Client,
    picture::{Picture, Seen},
    rule::{Fact, Fate, Finding, RunFact},
    runs::Runs,
    scan,
};
use std::collections::BTreeSet;
use sundog_faults::{Fault, Network, notation::word};
use sundog_types::{Pubkey, Sol};

/// The moment at which a rule began to be checked.
#[derive(Clone)]
pub(crate) struct Since {
    pub slot: u64,
    pub nodes: Vec<Seen>,
    /// The first event that counts.
    pub event: u64,
}

/// All that facts are read from.
pub(crate) struct Facts<'a> {
    pub stage: &'a mut dyn Stage,
    pub picture: Picture,
    pub client: Client,
    /// The nodes that lag on purpose. Without blocks their clocks follow the time, and so outrun a slow chain.
    pub lagging: BTreeSet<usize>,
    pub runs: Runs,
}

fn furthest(nodes: &[Seen], level: Level) -> u64 {
    nodes.iter().map(|node| node.at(level)).max().unwrap_or_default()
}

fn duplicate_finding(verb: &str, slot: Option<u64>) -> Finding {
    match slot {
        Some(slot) => (true, format!("{verb} duplicate slot {slot}")),
        None => (false, format!("{verb} no duplicate")),
    }
}

impl Facts<'_> {
    /// The nodes that run.
    pub(crate) fn running(&self) -> Vec<usize> {
        (0..self.picture.nodes.len())
            .filter(|node| self.stage.life(*node) == Life::Runs)
            .collect()
    }

    /// The first of the running nodes that have the newest confirmed block.
    pub(crate) fn best(&self) -> usize {
        self.running()
            .into_iter()
            .rev()
            .max_by_key(|node| self.picture.nodes[*node].state.confirmed)
            .unwrap_or_default()
    }

    /// The slot that the furthest running node is in, unless that node lags.
    pub(crate) fn clock(&self) -> u64 {
        let nodes = self.running().into_iter().filter(|node| !self.lagging.contains(node));
        nodes
            .map(|node| self.picture.nodes[node].state.clock)
            .max()
            .unwrap_or_default()
    }

    /// Notes which nodes lag. A healed node counts again once its clock is no longer ahead.
    pub(crate) fn track_lags(&mut self, network: &Network) {
        let clock = self.clock();
        self.lagging
            .retain(|node| clock > 0 && self.picture.nodes[*node].state.clock > clock);

        let lags = network
            .faults
            .iter()
            .filter(|set| matches!(set.fault, Fault::Lag { .. }));
        self.lagging.extend(lags.map(|set| set.node));
    }

    fn asked(&self, rule: &Rule) -> Vec<usize> {
        rule.node.map_or_else(|| self.running(), |node| vec![node])
    }

    /// Why a rule cannot be checked now, if it would hold only for lack of data.
    pub(crate) fn missing_evidence(&mut self, rule: &Rule) -> Option<&'static str> {
        let asked = self.asked(rule);
        match rule.fact {
            Fact::Transfer(_, Fate::Refused) => None,
            Fact::Run(ref name, ref fact) => self.runs.missing_evidence(name, fact, rule.is_denied),
            Fact::Balance(Balance { address, .. }) | Fact::Feature { gate: address, .. } => {
                let node = rule.node.unwrap_or_else(|| self.best());
                self.stage
                    .balance(node, &address)
                    .is_none()
                    .then_some("the node to query does not respond")
            }
            Fact::Transfer(..) | Fact::Counts(..) if rule.is_denied => {
                let can_answer = asked.iter().any(|node| self.stage.life(*node) == Life::Runs);
                (!can_answer).then_some("the node to query is not running")
            }
            Fact::ScansConsistent => {
                let payees = self.client.payees();
                let has_data = asked
                    .iter()
                    .any(|node| scan::balances(self.stage, *node, &payees).is_some());
                (!has_data).then_some("no scan shows a finalized transfer")
            }
            _ => None,
        }
    }

    /// Whether a rule holds now. It is an error if it never can.
    pub(crate) fn holds(&mut self, rule: &Rule, since: &Since) -> Result<Finding, Broken> {
        let asked = self.asked(rule);
        let beyond = |level, slot: u64| {
            let slots = asked.iter().map(|node| (self.picture.nodes[*node].at(level), node));
            let found = if matches!(rule.fact, Fact::Stirs(_)) {
                slots.max()
            } else {
                slots.min()
            };
            let words = |(at, node)| {
                (
                    at > slot,
                    format!(
                        "node-{node} has {} slot {at}, and only slots after {slot} count as new",
                        word(&level)
                    ),
                )
            };
            found.map_or((false, "no node is running".to_owned()), words)
        };
        let (is_true, found) = match &rule.fact {
            Fact::Invariant => (true, String::new()),
            Fact::Recovers => beyond(Level::Finalized, furthest(&since.nodes, Level::Finalized)),
            Fact::Advances(level) => beyond(*level, furthest(&since.nodes, *level)),
            Fact::Stirs(level) => beyond(
                *level,
                rule.node
                    .map_or(furthest(&since.nodes, *level), |node| since.nodes[node].at(*level)),
            ),
            Fact::NewBlock(level) => beyond(*level, furthest(&since.nodes, Level::Processed)),
            Fact::Counts(least, metric, label) => self.counts(rule, *least, metric, label.as_deref())?,
            Fact::Transfer(name, fate) => {
                let node = rule.node.unwrap_or_else(|| self.best());
                self.client.has_met(self.stage, name, node, *fate)
            }
            Fact::Run(..) | Fact::Balance(_) | Fact::Feature { .. } => return self.of_app(rule),
            Fact::Forks(least) => {
                let tips = self.picture.voted_forks(&asked);
                (tips.len() >= *least, format!("the voted forks end in slots {tips:?}"))
            }
            Fact::ScansConsistent => scan::check(self.stage, &asked, &self.client.payees()),
            Fact::NonceAdvancedOnce => {
                let times = self.client.nonce.map_or(0, |(_, times)| times);
                (times == 1, format!("it advanced {times} times"))
            }
            Fact::LoadLands { may_expire } => {
                let Transfers {
                    accepted,
                    refused,
                    landed,
                    expired,
                } = self.client.transfers;
                let found = format!(
                    "{refused} were refused and {accepted} accepted, of which {landed} landed and {expired} expired"
                );
                if expired > 0 && !may_expire && !rule.is_denied {
                    return Err(Broken::new(rule, found));
                }
                (
                    landed > 0 && landed + expired * u64::from(*may_expire) == accepted,
                    found,
                )
            }
            Fact::RpcBelow(limit) => {
                let ms = self.stage.rpc_p99().unwrap_or_default().as_millis();
                (ms < u128::from(*limit), format!("it is {ms} ms"))
            }
            fact => {
                let asked = rule.node.map_or(0..self.picture.nodes.len(), |node| node..node + 1);
                let found = asked
                    .rev()
                    .map(|node| (self.of_node(fact, node, since), node))
                    .max_by_key(|((is_true, _), _)| *is_true);
                found
                    .map(|((is_true, found), node)| (is_true, format!("node-{node} {found}")))
                    .unwrap_or_default()
            }
        };
        Ok((is_true != rule.is_denied, found))
    }

    fn counts(&mut self, rule: &Rule, least: u64, metric: &str, label: Option<&str>) -> Result<Finding, Broken> {
        let asked = self.asked(rule);
        let counts = Vec::from_iter(asked.iter().filter_map(|node| self.stage.count(*node, metric, label)));
        if counts.is_empty() && asked.iter().any(|node| self.stage.life(*node) == Life::Runs) {
            return Err(Broken::new(
                rule,
                "there is no such counter or label here; docs/reference/validator.md#metrics lists them",
            ));
        }
        Ok((
            counts.iter().any(|count| *count >= least),
            format!("the counts are {counts:?}"),
        ))
    }

    /// Whether a gate is active in a node's confirmed block. `None` unless it is active or pending.
    pub(crate) fn is_gate_active(&mut self, node: usize, gate: &Pubkey) -> Option<bool> {
        let (_, data) = self.stage.account(node, gate)?;
        Some(*data.first()? == 1)
    }

    /// The rules about what an app does and sees.
    fn of_app(&mut self, rule: &Rule) -> Result<Finding, Broken> {
        let node = rule.node.unwrap_or_else(|| self.best());
        let (is_true, found) = match &rule.fact {
            Fact::Run(name, fact) => {
                let (is_true, found) = self.runs.find(name, fact);
                // A run that has ended changes no more, so waiting is pointless.
                if is_true == rule.is_denied && *fact != RunFact::Running && !self.runs.is_running(name) {
                    return Err(Broken::new(rule, found));
                }
                (is_true, found)
            }
            Fact::Balance(balance) => match self.stage.balance(node, &balance.address) {
                Some(lamports) => (
                    balance.allows(lamports),
                    format!("it is {} SOL on node-{node}", Sol::from_lamports(lamports)),
                ),
                None => return Ok((false, format!("node-{node} does not respond"))),
            },
            Fact::Feature { gate, is_active } => {
                let state = self.is_gate_active(node, gate);
                let word = state.map_or("inactive", |is_active| if is_active { "active" } else { "pending" });
                (state == Some(*is_active), format!("it is {word} on node-{node}"))
            }
            fact => unreachable!("{fact:?} is not about an app"),
        };
        Ok((is_true != rule.is_denied, found))
    }

    fn of_node(&self, fact: &Fact, node: usize, since: &Since) -> Finding {
        let (seen, clock) = (&self.picture.nodes[node], self.clock());
        let leads = |ahead| self.picture.leaders.get(&(clock + ahead)) == Some(&node);
        let role = format!("{} slot {clock}", if leads(0) { "leads" } else { "does not lead" });
        let recent = self.picture.words.range(since.event..);
        let mut events = recent.filter(|(_, (who, _))| *who == node).map(|(_, (_, event))| event);
        match fact {
            // With time left to do something to it.
            Fact::Leads => (leads(0) && leads(2), role),
            Fact::LeadsNext => (!leads(0) && leads(2), role),
            Fact::Behind(slots) => {
                let behind = furthest(&self.picture.nodes, Level::Processed) - seen.state.tip;
                (behind >= *slots, format!("is {behind} slots behind"))
            }
            Fact::Votes => {
                let why = seen.state.why().map(|why| format!(", and {why}")).unwrap_or_default();
                (
                    seen.vote.block.0 > since.nodes[node].vote.block.0,
                    format!("last voted for slot {}{why}", seen.vote.block.0),
                )
            }
            Fact::MakesBlock => (
                seen.made > since.nodes[node].made,
                format!("produced its last block in slot {}", seen.made),
            ),
            Fact::VotedForDuplicate => (
                self.picture.is_duplicate(seen.vote.block.0),
                format!("last voted for slot {}", seen.vote.block.0),
            ),
            Fact::BuildsOnDuplicate => {
                let own = |slot: &u64| self.picture.leaders.get(slot) == Some(&node);
                let made = (since.nodes[node].made + 1..=seen.made).filter(own);
                let mut parents = made.filter_map(|slot| self.picture.parent_slot(slot));
                duplicate_finding("built on", parents.find(|parent| self.picture.is_duplicate(*parent)))
            }
            Fact::DuplicateFinalized => duplicate_finding("finalized", self.picture.finalized_duplicate(node)),
            Fact::Reports(code) => {
                let is_reported =
                    events.any(|event| event.code == Some(*code)) || seen.state.codes().any(|held| held == *code);
                (
                    is_reported,
                    format!("{} {code}", if is_reported { "reports" } else { "does not report" }),
                )
            }
            Fact::Says(words) => {
                let why = seen.state.why();
                let said = events.map(|event| &event.text).chain(&seen.state.trouble).chain(&why);
                let found = said
                    .map(|said| (said.to_lowercase().contains(words), said))
                    .max_by_key(|(is_true, _)| *is_true);
                found.map_or((false, "says nothing".to_owned()), |(is_true, said)| {
                    (is_true, format!("says: {said}"))
                })
            }
            _ => match self.stage.life(node) {
                Life::Runs | Life::Paused => (false, "runs".to_owned()),
                Life::Down | Life::Failed(_) => (true, "is down".to_owned()),
            },
        }
    }
}
