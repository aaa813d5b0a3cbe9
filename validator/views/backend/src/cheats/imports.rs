//! Imports accounts from a forked cluster, the *source*, when an RPC call first uses them.
//!
//! An account is normally imported once. A *streamed* account is fetched again whenever a call uses it, and overwrites
//! the local one. Requests go through the localnet's supervisor, which caches the source's responses so that all nodes
//! agree on them.

use super::grouped;
use solana_account::{Account, ReadableAccount as _};
use std::{
    collections::BTreeMap,
    sync::Mutex,
    time::{Duration, Instant},
};
use sundog_cheats::{AccountChange, Cheat, State, is_protected, program, token, was_closed};
use sundog_net::fork::{BATCH_MAX, Fetched, Link, Rule, Upstream};
use sundog_platform::{clock::unix_ms, lock};
use sundog_rpc::{
    cheater::CheatError,
    fork_source::{ForkSource, Scan, Selection},
};
use sundog_runtime::Bank;
use sundog_types::{
    Pubkey,
    bounded::{BoundedMap, Evict},
    compact::{CompactCollect, CompactSort},
};

/// Streams on one node. Further ones are refused.
const STREAMS_MAX: usize = 4_096;
/// Streamed accounts whose last refresh is remembered. One that is evicted is refreshed early.
const REFRESHED_MAX: usize = 65_536;
/// How long a streamed account counts as current: one slot of a public cluster.
const REFRESH_EVERY: Duration = Duration::from_millis(400);

/// An account of the source.
struct Import {
    address: Pubkey,
    account: Account,
    /// The source's slot when it responded, or 0 if that is unknown.
    slot: u64,
    /// Whether it overwrites a local account, as a streamed one does.
    replaces: bool,
}

impl Import {
    /// The size of the account's data, and the cheat that writes it.
    fn into_cheat(self) -> (usize, Cheat) {
        let Self { address, account, replaces, .. } = self;
        let bytes = account.data.len();
        let change = AccountChange::from(account);
        if replaces {
            return (bytes, Cheat::SetAccount { address, change });
        }
        (bytes, Cheat::Import { address, account: change })
    }
}

/// The accounts that follow the source.
struct Streams {
    /// Whether each stream includes the accounts that its address owns.
    selected: BTreeMap<Pubkey, bool>,
    refreshed: BoundedMap<Pubkey, Instant>,
}

impl Streams {
    const fn new() -> Self {
        Self { selected: BTreeMap::new(), refreshed: BoundedMap::new(REFRESHED_MAX, Evict::Lowest) }
    }

    /// Whether an account is streamed and has not been refreshed lately.
    fn is_due(&self, address: &Pubkey, owner: Option<&Pubkey>) -> bool {
        let is_streamed =
            self.selected.contains_key(address) || owner.is_some_and(|owner| self.selected.get(owner) == Some(&true));
        is_streamed && self.refreshed.get(address).is_none_or(|at| at.elapsed() >= REFRESH_EVERY)
    }
}

/// Decides which accounts to import, and fetches them.
pub(crate) struct Imports {
    /// The connection to the supervisor. `None` unless the localnet forks a cluster.
    upstream: Option<Box<dyn Upstream>>,
    streams: Mutex<Streams>,
}

impl Imports {
    pub(crate) fn new(url: Option<String>) -> Self {
        let upstream = url.map(|url| Box::new(Link::new(&url)) as Box<dyn Upstream>);
        Self { upstream, streams: Mutex::new(Streams::new()) }
    }

    pub(crate) const fn has_source(&self) -> bool {
        self.upstream.is_some()
    }

    /// Whether the source may have an account that `state` lacks, or a newer state of a streamed one.
    pub(crate) fn is_missing(&self, state: &dyn State, address: &Pubkey) -> bool {
        if !self.has_source() {
            return false;
        }

        let owner = state.account(address).map(|account| *account.owner());
        let is_wanted =
            lock(&self.streams).is_due(address, owner.as_ref()) || (owner.is_none() && !was_closed(state, address));
        is_wanted && !is_protected(state, address, owner.as_ref())
    }

    /// Fetches these accounts, and returns the cheats that add them to `bank`, in groups to apply in order.
    pub(crate) fn plan(&self, bank: &Bank, addresses: &[Pubkey]) -> Result<Vec<Vec<Cheat>>, CheatError> {
        let imports = self.fetch_with_dependencies(&bank.cheat_state(), addresses)?;

        // Programs fail on an account that was last updated after their Clock, so move ours up to the source's slot.
        // A chain without a timeline cannot change its slots.
        let mut cheats = Vec::new();
        if let Some(slot) = imports.iter().map(|import| import.slot).max()
            && bank.cheats().timeline().is_some()
        {
            cheats.push((0, Cheat::CatchUp { slot, timestamp: (unix_ms() / 1_000).cast_signed() }));
        }

        // Each cheat comes with the size of its data, which decides where a group ends.
        cheats.extend(imports.into_iter().map(Import::into_cheat));
        Ok(grouped(cheats))
    }

    /// Notes that the chain has the source's latest state of these streamed accounts.
    pub(crate) fn mark_fresh(&self, addresses: &[Pubkey]) {
        let mut streams = lock(&self.streams);
        for address in addresses {
            streams.refreshed.insert(*address, Instant::now());
        }
    }

    /// Fetches accounts with their program data and mints. Those go first, so that no account is visible without them.
    fn fetch_with_dependencies(&self, state: &dyn State, addresses: &[Pubkey]) -> Result<Vec<Import>, CheatError> {
        let mut seen = addresses.iter().copied().collect_set();
        let named = self.fetch(state, &Vec::from_iter(seen.iter().copied()))?;

        let mut needed = Vec::new();
        for Import { account, .. } in &named {
            let Some(address) = dependency_of(account) else { continue };
            if seen.insert(address) && self.is_missing(state, &address) {
                needed.push(address);
            }
        }

        let mut imports = self.fetch(state, &needed)?;
        imports.extend(named);
        // Sort, because the caller may have named both an account and its dependency.
        imports.compact_sort_by_key(|import| dependency_of(&import.account).is_some());
        Ok(imports)
    }

    /// The source's accounts at these addresses, leaving out streamed ones that have not changed.
    fn fetch(&self, state: &dyn State, addresses: &[Pubkey]) -> Result<Vec<Import>, CheatError> {
        let Some(upstream) = &self.upstream else { return Ok(Vec::new()) };
        let is_due = |address: &Pubkey| {
            let owner = state.account(address).map(|account| *account.owner());
            lock(&self.streams).is_due(address, owner.as_ref())
        };
        let (streamed, mut cacheable): (Vec<Pubkey>, Vec<Pubkey>) = addresses.iter().copied().partition(is_due);

        // Streamed accounts bypass the supervisor's cache.
        let mut imports = Vec::new();
        for batch in streamed.chunks(BATCH_MAX) {
            for (address, fetched) in batch.iter().zip(upstream.latest(batch).map_err(CheatError::Failed)?) {
                let local = state.account(address).map(Account::from);
                match admit(state, *address, fetched)? {
                    Some(import) if local.as_ref() == Some(&import.account) => {}
                    // It stays due until its new state has landed, or a concurrent call would read the old one.
                    Some(import) => {
                        imports.push(Import { replaces: true, ..import });
                        continue;
                    }
                    // The source may be offline while the cache still has the account.
                    None if local.is_none() && !was_closed(state, address) => cacheable.push(*address),
                    None => {}
                }
                self.mark_fresh(&[*address]);
            }
        }

        for batch in cacheable.chunks(BATCH_MAX) {
            for (address, fetched) in batch.iter().zip(upstream.accounts(batch).map_err(CheatError::Failed)?) {
                imports.extend(admit(state, *address, fetched)?);
            }
        }
        Ok(imports)
    }

    fn apply(&self, rule: Rule) -> Result<(), CheatError> {
        self.upstream.as_ref().map_or(Ok(()), |upstream| upstream.apply(rule).map_err(CheatError::Failed))
    }
}

/// The streamed accounts that a plan overwrites.
pub(crate) fn streamed_in(plan: &[Vec<Cheat>]) -> Vec<Pubkey> {
    let mut addresses = Vec::new();
    for cheat in plan.iter().flatten() {
        if let Cheat::SetAccount { address, .. } = cheat {
            addresses.push(*address);
        }
    }
    addresses
}

/// The account without which this one is useless: a program's data, or a token account's mint.
fn dependency_of(account: &Account) -> Option<Pubkey> {
    program::data_address(account).or_else(|| token::mint_of(account))
}

/// Checks what the source has at an address. `None` if it has no account there, or one that each chain maintains
/// itself, such as a feature gate.
fn admit(state: &dyn State, address: Pubkey, fetched: Fetched) -> Result<Option<Import>, CheatError> {
    let Some(forked) = fetched.account.filter(|forked| forked.lamports > 0) else { return Ok(None) };
    let Some((owner, data)) = forked.decode() else {
        return Err(CheatError::Failed(format!(
            "The fork's cache has a damaged entry for {address}; delete the cache"
        )));
    };
    if is_protected(state, &address, Some(&owner)) {
        return Ok(None);
    }

    let account =
        Account { lamports: forked.lamports, data, owner, executable: forked.executable, rent_epoch: u64::MAX };
    Ok(Some(Import { address, account, slot: fetched.slot, replaces: false }))
}

impl ForkSource for Imports {
    fn scan(&self, scan: &Scan) -> Result<Vec<Pubkey>, CheatError> {
        self.upstream.as_ref().map_or(Ok(Vec::new()), |upstream| upstream.scan(scan).map_err(CheatError::Failed))
    }

    fn forget(&self, selection: Selection) -> Result<(), CheatError> {
        self.apply(Rule::Forget(selection))
    }

    fn set_offline(&self, selection: Selection) -> Result<(), CheatError> {
        self.apply(Rule::Offline(selection))
    }

    fn stream(&self, selections: &[Selection]) -> Result<(), CheatError> {
        let mut streams = lock(&self.streams);
        let mut selected = streams.selected.clone();
        selected.extend(selections.iter().map(|selection| (selection.address, selection.includes_owned)));
        if selected.len() > STREAMS_MAX {
            return Err(CheatError::Failed(format!(
                "A node streams at most {STREAMS_MAX} addresses; stream their program with includeOwnedAccounts"
            )));
        }

        streams.selected = selected;
        Ok(())
    }

    fn streamed(&self) -> Vec<Selection> {
        lock(&self.streams).selected.iter().map(|(address, owned)| Selection::new(*address, *owned)).collect()
    }

    fn start_over(&self) -> Result<(), CheatError> {
        *lock(&self.streams) = Streams::new();
        self.apply(Rule::StartOver)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_net::fork::Forked;

    fn selection(number: usize, includes_owned: bool) -> Selection {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&(number as u64).to_be_bytes());
        Selection::new(Pubkey::new_from_array(bytes), includes_owned)
    }

    /// A source on which every account has seven lamports.
    struct Sevens;

    impl Upstream for Sevens {
        fn accounts(&self, addresses: &[Pubkey]) -> Result<Vec<Fetched>, String> {
            let account =
                Forked { lamports: 7, owner: Pubkey::default().to_string(), executable: false, data: String::new() };
            Ok(vec![Fetched::new(0, Some(account)); addresses.len()])
        }

        fn latest(&self, addresses: &[Pubkey]) -> Result<Vec<Fetched>, String> {
            self.accounts(addresses)
        }

        fn scan(&self, _: &Scan) -> Result<Vec<Pubkey>, String> {
            Ok(Vec::new())
        }

        fn apply(&self, _: Rule) -> Result<(), String> {
            Ok(())
        }
    }

    #[test]
    fn a_streamed_account_stays_due_until_its_new_state_has_landed() {
        let imports = Imports { upstream: Some(Box::new(Sevens)), streams: Mutex::new(Streams::new()) };
        let address = Pubkey::new_from_array([8; 32]);
        imports.stream(&[Selection::new(address, false)]).unwrap();
        let plan = imports.plan(&crate::faucet::tests::bank(), &[address]).unwrap();
        assert!(lock(&imports.streams).is_due(&address, None));

        imports.mark_fresh(&streamed_in(&plan));
        assert!(lock(&imports.streams).refreshed.get(&address).is_some());
    }

    #[test]
    fn streams_cover_owned_accounts_only_if_asked_and_a_list_beyond_the_limit_adds_nothing() {
        let imports = Imports::new(None);
        let [alone, program, other] = [selection(1, false), selection(2, true), selection(3, false)];
        imports.stream(&[alone, program]).expect("room");
        let is_due = |address, owner| lock(&imports.streams).is_due(address, Some(owner));
        assert!(is_due(&alone.address, &other.address) && is_due(&other.address, &program.address));
        assert!(!is_due(&other.address, &alone.address));

        let many: Vec<Selection> = (0..=STREAMS_MAX).map(|number| selection(number, false)).collect();
        assert!(imports.stream(&many).is_err());
        assert_eq!(imports.streamed(), [alone, program]);
        imports.stream(&many[1..]).expect("exactly the limit");
        imports.start_over().expect("there is no localnet to fail");
        assert_eq!(imports.streamed(), []);
    }
}
