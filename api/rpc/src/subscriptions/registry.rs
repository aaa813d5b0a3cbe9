//! The subscriptions by what they wait for, so that a block costs what it changed, however many others there are.

use super::{
    news::{Fresh, fingerprint},
    topic::{Hits, Topic},
};
use crate::{
    chain::BankView,
    commitment::Commitment,
    error::Expired,
    matching::{Matcher, Selector},
};
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{Pubkey, Signature};

pub(super) struct Subscription {
    pub(super) connection: u64,
    pub(super) topic: Topic,
}

/// The subscriptions at one commitment.
#[derive(Default)]
struct Level {
    accounts: Matcher,
    programs: Matcher,
    /// Those of logs, and of blocks.
    transactions: Matcher,
    /// Those that are looked at whenever the banks move, until they no longer ask for that.
    due: BTreeSet<u64>,
}

/// All subscriptions, by their ids. [`super::SubscriptionLimits`] bounds them.
#[derive(Default)]
pub(super) struct Registry {
    subscriptions: BTreeMap<u64, Subscription>,
    by_name: BTreeSet<(&'static str, u64)>,
    /// By the fingerprint of the signature under which the transaction lands.
    by_signature: BTreeSet<(u64, u64)>,
    levels: [Level; 3],
}

impl Registry {
    pub(super) fn insert(&mut self, id: u64, subscription: Subscription) {
        let topic = &subscription.topic;
        self.by_name.insert((topic.name(), id));
        if let Some((matcher, selector)) = self.matcher_of(topic) {
            matcher.insert(selector, id);
        }
        if let Topic::Signature { landed, commitment, .. } = topic {
            self.by_signature.insert((fingerprint(landed), id));
            // The transaction may have landed already.
            self.levels[*commitment as usize].due.insert(id);
        }
        self.subscriptions.insert(id, subscription);
    }

    pub(super) fn remove(&mut self, id: u64) -> Option<Subscription> {
        let subscription = self.subscriptions.remove(&id)?;
        let topic = &subscription.topic;
        self.by_name.remove(&(topic.name(), id));
        if let Some((matcher, selector)) = self.matcher_of(topic) {
            matcher.remove(&selector, id);
        }
        if let Topic::Signature { landed, .. } = topic {
            self.by_signature.remove(&(fingerprint(landed), id));
        }
        for level in &mut self.levels {
            level.due.remove(&id);
        }
        Some(subscription)
    }

    fn matcher_of(&mut self, topic: &Topic) -> Option<(&mut Matcher, Selector)> {
        let level = &mut self.levels[topic.commitment()? as usize];
        let mentioning = |address: Option<Pubkey>| address.map_or(Selector::Everything, Selector::Address);
        Some(match topic {
            Topic::Account { address, .. } => (&mut level.accounts, Selector::Address(*address)),
            Topic::Program { program, filters, .. } => (
                &mut level.programs,
                Selector::content(Some(*program), filters.compared()),
            ),
            Topic::Logs { filter, .. } => (&mut level.transactions, mentioning(filter.mentions())),
            Topic::Block { filter, .. } => (&mut level.transactions, mentioning(filter.mentions)),
            _ => return None,
        })
    }

    pub(super) fn get_mut(&mut self, id: u64) -> Option<&mut Subscription> {
        self.subscriptions.get_mut(&id)
    }

    pub(super) fn len(&self) -> usize {
        self.subscriptions.len()
    }

    /// The subscriptions to the topic with this name.
    pub(super) fn named(&self, name: &'static str) -> impl Iterator<Item = u64> {
        self.by_name.range((name, 0)..=(name, u64::MAX)).map(|(_, id)| *id)
    }

    pub(super) fn has_any(&self, name: &'static str) -> bool {
        self.named(name).next().is_some()
    }

    /// The subscriptions that may be to a transaction with this signature.
    pub(super) fn of_signature(&self, signature: &Signature) -> impl Iterator<Item = u64> {
        self.of_fingerprint(fingerprint(signature))
    }

    fn of_fingerprint(&self, print: u64) -> impl Iterator<Item = u64> {
        self.by_signature
            .range((print, 0)..=(print, u64::MAX))
            .map(|(_, id)| *id)
    }

    /// Has a subscription looked at when the banks move next.
    pub(super) fn make_due(&mut self, id: u64) {
        if let Some(commitment) = self.subscriptions.get(&id).and_then(|each| each.topic.commitment()) {
            self.levels[commitment as usize].due.insert(id);
        }
    }

    /// The subscriptions at a commitment that its new blocks may concern, and those that are due.
    pub(super) fn concerned(
        &mut self,
        commitment: Commitment,
        bank: &dyn BankView,
        fresh: &Fresh,
    ) -> BTreeMap<u64, Hits> {
        // Subscribers at every commitment are woken, since one at `finalized` may have to ask for finality.
        let mut woken = Vec::new();
        if !fresh.whole {
            // Blocks are missing or undone, so anything may have changed.
            woken.extend(self.named("signature").chain(self.named("account")));
        } else if !self.by_signature.is_empty() {
            let prints = fresh.fingerprints.iter().flat_map(|prints| prints.iter());
            woken.extend(prints.flat_map(|print| self.of_fingerprint(*print)));
        }
        for id in woken {
            self.make_due(id);
        }

        let level = &mut self.levels[commitment as usize];
        let mut concerned: BTreeMap<u64, Hits> = BTreeMap::new();
        for id in std::mem::take(&mut level.due) {
            concerned.entry(id).or_default();
        }
        level.match_transactions(fresh, &mut concerned);
        level.match_accounts(fresh, &mut concerned);
        if level.match_programs(bank, fresh, &mut concerned).is_err() {
            // Nobody can tell any more which programs own the changed accounts.
            let is_at_level = |id: &u64| self.subscriptions[id].topic.commitment() == Some(commitment);
            for id in self.named("program").filter(is_at_level) {
                concerned.entry(id).or_default().is_incomplete = true;
            }
        }
        concerned
    }
}

impl Level {
    fn match_accounts(&self, fresh: &Fresh, concerned: &mut BTreeMap<u64, Hits>) {
        if self.accounts.is_empty() {
            return;
        }
        for address in fresh.changed() {
            for id in self.accounts.naming([address]) {
                concerned.entry(id).or_default().accounts.push(*address);
            }
        }
    }

    fn match_programs(
        &self,
        bank: &dyn BankView,
        fresh: &Fresh,
        concerned: &mut BTreeMap<u64, Hits>,
    ) -> Result<(), Expired> {
        if self.programs.is_empty() {
            return Ok(());
        }
        for address in fresh.changed() {
            let Some(account) = bank.account(address)? else {
                continue;
            };
            for id in self.programs.of_account(address, &account) {
                concerned.entry(id).or_default().accounts.push(*address);
            }
        }
        Ok(())
    }

    fn match_transactions(&self, fresh: &Fresh, concerned: &mut BTreeMap<u64, Hits>) {
        if self.transactions.is_empty() || fresh.blocks.is_empty() {
            return;
        }
        // These subscribers read whole blocks, even empty ones.
        for id in self.transactions.of_everything() {
            concerned.entry(id).or_default();
        }

        for (number, block) in fresh.blocks.iter().enumerate() {
            for (index, executed) in block.transactions.iter().enumerate() {
                for id in self.transactions.naming(executed.addresses()) {
                    concerned.entry(id).or_default().transactions.push((number, index));
                }
            }
        }
    }
}
