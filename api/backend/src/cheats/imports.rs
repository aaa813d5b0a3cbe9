//! Imports accounts from a forked cluster, the *source*, when a request first uses them.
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
use sundog_cheats::{
    AccountChange, Cheat, State, is_protected, program, provisional::is_provisional, token, was_closed,
};
use sundog_client::fork::{BATCH_MAX, Fetched, Link, Lookup, Rule, Upstream};
use sundog_os::clock::unix_ms;
use sundog_rpc::{
    cheater::CheatError,
    fork::{ForkSource, Needs, Presence, Scan, Selection},
};
use sundog_runtime::Bank;
use sundog_types::{
    Pubkey,
    bounded::{BoundedMap, Evict},
    compact::{CompactCollect, CompactSort},
    lock,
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
        let Self {
            address,
            account,
            replaces,
            ..
        } = self;
        let bytes = account.data.len();
        let change = AccountChange::from(account);
        if replaces {
            return (bytes, Cheat::SetAccount { address, change });
        }
        (
            bytes,
            Cheat::Import {
                address,
                account: change,
            },
        )
    }
}

/// What the source said about some addresses.
#[derive(Default)]
struct Answers {
    imports: Vec<Import>,
    /// The addresses at which it has nothing to import.
    absent: Vec<Pubkey>,
    /// The addresses that it could not be asked about, with the reason.
    not_fetched: Vec<(Pubkey, String)>,
}

/// The cheats that give a bank what a request needs.
pub(crate) struct Plan {
    /// Groups to apply in order.
    pub(crate) groups: Vec<Vec<Cheat>>,
    /// Whether any cheat writes an account of the source, and not only a marker.
    pub(crate) has_accounts: bool,
    /// The streamed accounts that it overwrites.
    pub(crate) streamed: Vec<Pubkey>,
}

/// The accounts that follow the source.
struct Streams {
    /// Whether each stream includes the accounts that its address owns.
    selected: BTreeMap<Pubkey, bool>,
    refreshed: BoundedMap<Pubkey, Instant>,
}

impl Streams {
    const fn new() -> Self {
        Self {
            selected: BTreeMap::new(),
            refreshed: BoundedMap::new(REFRESHED_MAX, Evict::Lowest),
        }
    }

    /// Whether an account is streamed and has not been refreshed lately.
    fn is_due(&self, address: &Pubkey, owner: Option<&Pubkey>) -> bool {
        let is_streamed =
            self.selected.contains_key(address) || owner.is_some_and(|owner| self.selected.get(owner) == Some(&true));
        is_streamed
            && self
                .refreshed
                .get(address)
                .is_none_or(|at| at.elapsed() >= REFRESH_EVERY)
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
        Self {
            upstream,
            streams: Mutex::new(Streams::new()),
        }
    }

    pub(crate) const fn has_source(&self) -> bool {
        self.upstream.is_some()
    }

    /// What `state` knows about an address.
    pub(crate) fn presence(&self, state: &dyn State, address: &Pubkey) -> Presence {
        if !self.has_source() {
            return Presence::Known;
        }

        let owner = state.account(address).map(|account| *account.owner());
        if is_protected(state, address, owner.as_ref()) {
            Presence::Known
        } else if is_provisional(state, address) {
            Presence::Provisional
        } else if !is_local(state, address) {
            Presence::NotFetched
        } else if lock(&self.streams).is_due(address, owner.as_ref()) {
            Presence::Stale
        } else {
            Presence::Known
        }
    }

    /// Fetches these accounts, and returns the cheats that add them to `bank`. Provisional accounts are judged by the
    /// `confirmed` bank, which has their markers before any transaction can fund them.
    pub(crate) fn plan(&self, bank: &Bank, confirmed: &Bank, needs: &Needs) -> Result<Plan, CheatError> {
        let Answers {
            imports,
            absent,
            not_fetched,
        } = self.fetch_with_dependencies(&bank.cheat_state(), needs)?;

        // Each cheat comes with the size of its data, which decides where a group ends.
        let mut cheats = Vec::new();
        let state = confirmed.cheat_state();
        for address in absent.into_iter().filter(|address| is_provisional(&state, address)) {
            cheats.push((0, Cheat::ConfirmAbsent(address)));
        }
        for (address, reason) in not_fetched {
            let is_marked = is_provisional(&state, &address);
            if needs.funded.contains(&address) {
                cheats.extend((!is_marked).then_some((0, Cheat::AssumeAbsent(address))));
            } else if !(is_marked && is_local(&state, &address)) {
                return Err(CheatError::Failed(format!(
                    "Account {address} is not in the fork's cache, and {reason}"
                )));
            }
        }

        // Programs fail on an account that was last updated after their Clock, so move ours up to the source's slot.
        // A chain without a timeline cannot change its slots.
        if let Some(slot) = imports.iter().map(|import| import.slot).max()
            && bank.cheats().timeline().is_some()
        {
            cheats.push((
                0,
                Cheat::CatchUp {
                    slot,
                    timestamp: (unix_ms() / 1_000).cast_signed(),
                },
            ));
        }

        let has_accounts = !imports.is_empty();
        let streamed = imports
            .iter()
            .filter(|import| import.replaces)
            .map(|import| import.address)
            .collect();
        cheats.extend(imports.into_iter().map(Import::into_cheat));
        Ok(Plan {
            groups: grouped(cheats),
            has_accounts,
            streamed,
        })
    }

    /// Notes that the chain has the source's latest state of these streamed accounts.
    pub(crate) fn mark_fresh(&self, addresses: &[Pubkey]) {
        let mut streams = lock(&self.streams);
        for address in addresses {
            streams.refreshed.insert(*address, Instant::now());
        }
    }

    /// Fetches accounts with their program data and mints. Those go first, so that no account is visible without them.
    fn fetch_with_dependencies(&self, state: &dyn State, needs: &Needs) -> Result<Answers, CheatError> {
        let mut seen = needs.all().copied().collect_set();
        let mut answers = Answers::default();
        self.fetch(state, &Vec::from_iter(seen.iter().copied()), &mut answers)?;

        let mut needed = Vec::new();
        for Import { account, .. } in &answers.imports {
            let Some(address) = dependency_of(account) else {
                continue;
            };
            if seen.insert(address) && self.presence(state, &address) != Presence::Known {
                needed.push(address);
            }
        }

        self.fetch(state, &needed, &mut answers)?;
        answers
            .imports
            .compact_sort_by_key(|import| dependency_of(&import.account).is_some());
        Ok(answers)
    }

    /// Adds what the source says about these addresses, leaving out streamed accounts that have not changed.
    fn fetch(&self, state: &dyn State, addresses: &[Pubkey], answers: &mut Answers) -> Result<(), CheatError> {
        let Some(upstream) = &self.upstream else { return Ok(()) };
        let is_due = |address: &Pubkey| {
            let owner = state.account(address).map(|account| *account.owner());
            lock(&self.streams).is_due(address, owner.as_ref()) && !is_provisional(state, address)
        };
        let (streamed, mut cacheable): (Vec<Pubkey>, Vec<Pubkey>) = addresses.iter().copied().partition(is_due);

        // Streamed accounts bypass the supervisor's cache.
        for batch in streamed.chunks(BATCH_MAX) {
            for (address, lookup) in batch.iter().zip(upstream.latest(batch).map_err(CheatError::Failed)?) {
                let import = match lookup {
                    Lookup::Fetched(fetched) => admit(state, *address, fetched)?,
                    Lookup::NotFetched(_) => None,
                };
                match import {
                    Some(import) if state.account(address).map(Account::from).as_ref() == Some(&import.account) => {}
                    // It stays due until its new state has landed, or a concurrent call would read the old one.
                    Some(import) => {
                        answers.imports.push(Import {
                            replaces: true,
                            ..import
                        });
                        continue;
                    }
                    // The source may be offline while the cache still has the account.
                    None if !is_local(state, address) => cacheable.push(*address),
                    None => {}
                }
                self.mark_fresh(&[*address]);
            }
        }

        for batch in cacheable.chunks(BATCH_MAX) {
            for (address, lookup) in batch.iter().zip(upstream.accounts(batch).map_err(CheatError::Failed)?) {
                match lookup {
                    Lookup::Fetched(fetched) => match admit(state, *address, fetched)? {
                        Some(import) => answers.imports.push(import),
                        None => answers.absent.push(*address),
                    },
                    Lookup::NotFetched(reason) => answers.not_fetched.push((*address, reason)),
                }
            }
        }
        Ok(())
    }

    fn apply(&self, rule: Rule) -> Result<(), CheatError> {
        self.upstream
            .as_ref()
            .map_or(Ok(()), |upstream| upstream.apply(rule).map_err(CheatError::Failed))
    }
}

/// Whether this chain has, or once had, an account at an address.
fn is_local(state: &dyn State, address: &Pubkey) -> bool {
    state.account(address).is_some() || was_closed(state, address)
}

/// The account without which this one is useless: a program's data, or a token account's mint.
fn dependency_of(account: &Account) -> Option<Pubkey> {
    program::data_address(account).or_else(|| token::mint_of(account))
}

/// Checks what the source has at an address. `None` if it has no account there, or one that each chain maintains
/// itself, such as a feature gate.
fn admit(state: &dyn State, address: Pubkey, fetched: Fetched) -> Result<Option<Import>, CheatError> {
    let Some(forked) = fetched.account.filter(|forked| forked.lamports > 0) else {
        return Ok(None);
    };
    let Some((owner, data)) = forked.decode() else {
        return Err(CheatError::Failed(format!(
            "The fork's cache has a damaged entry for {address}; delete the cache"
        )));
    };
    if is_protected(state, &address, Some(&owner)) {
        return Ok(None);
    }

    let account = Account {
        lamports: forked.lamports,
        data,
        owner,
        executable: forked.executable,
        rent_epoch: u64::MAX,
    };
    Ok(Some(Import {
        address,
        account,
        slot: fetched.slot,
        replaces: false,
    }))
}

impl ForkSource for Imports {
    fn scan(&self, scan: &Scan) -> Result<Vec<Pubkey>, CheatError> {
        self.upstream.as_ref().map_or(Ok(Vec::new()), |upstream| {
            upstream.scan(scan).map_err(CheatError::Failed)
        })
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
        selected.extend(
            selections
                .iter()
                .map(|selection| (selection.address, selection.includes_owned)),
        );
        if selected.len() > STREAMS_MAX {
            return Err(CheatError::Failed(format!(
                "A node streams at most {STREAMS_MAX} addresses; stream their program with includeOwnedAccounts"
            )));
        }

        streams.selected = selected;
        Ok(())
    }

    fn streamed(&self) -> Vec<Selection> {
        lock(&self.streams)
            .selected
            .iter()
            .map(|(address, owned)| Selection::new(*address, *owned))
            .collect()
    }

    fn start_over(&self) -> Result<(), CheatError> {
        *lock(&self.streams) = Streams::new();
        self.apply(Rule::StartOver)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_client::fork::Forked;

    fn selection(number: usize, includes_owned: bool) -> Selection {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&(number as u64).to_be_bytes());
        Selection::new(Pubkey::new_from_array(bytes), includes_owned)
    }

    /// A source on which every account has seven lamports.
    struct Sevens;

    impl Upstream for Sevens {
        fn accounts(&self, addresses: &[Pubkey]) -> Result<Vec<Lookup>, String> {
            let account = Forked {
                lamports: 7,
                owner: Pubkey::default().to_string(),
                executable: false,
                data: String::new(),
            };
            Ok(vec![Lookup::Fetched(Fetched::new(0, Some(account))); addresses.len()])
        }

        fn latest(&self, addresses: &[Pubkey]) -> Result<Vec<Lookup>, String> {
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
        let imports = Imports {
            upstream: Some(Box::new(Sevens)),
            streams: Mutex::new(Streams::new()),
        };
        let address = Pubkey::new_from_array([8; 32]);
        imports.stream(&[Selection::new(address, false)]).unwrap();
        let bank = crate::faucet::tests::bank();
        let plan = imports
            .plan(
                &bank,
                &bank,
                &Needs {
                    read: [address].into(),
                    ..Needs::default()
                },
            )
            .unwrap();
        assert!(lock(&imports.streams).is_due(&address, None));

        imports.mark_fresh(&plan.streamed);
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
