//! A bank shows its own state, wherever the root moves and whenever it does.

use super::{cheats::custom, rules::v3_program, searches::write_root, *};
use crate::{Expired, UNDO_BYTES_MAX, genesis::program_accounts, index::rankings::RANKED_MAX};
use bytes::Bytes;
use solana_account::{Account, AccountSharedData};
use solana_sdk_ids::bpf_loader_upgradeable;
use std::sync::Mutex;
use sundog_types::{
    lock, sbpf,
    search::{Key, Measure, Rank, Search, TOKEN_PROGRAMS},
};

const MINT: Pubkey = address(70);
const OWNERS: [Pubkey; 2] = [address(71), address(72)];
/// More than a ranking holds.
const HOLDERS: std::ops::Range<u8> = 100..100 + 2 * RANKED_MAX as u8;
const PROGRAM: Pubkey = address(50);
/// Holds code for [`PROGRAM`] that returns 2 instead of 1.
const BUFFER: Pubkey = address(51);
/// Room for a few blocks, each of which writes some 150 KB of sysvars.
const SMALL_LOG_BYTES: usize = 1 << 20;
/// Each has a program cache of its own. Only the 4.4 cache compares an entry with the program's account.
const BOTH_RULES: [Rules; 2] = [Rules::V3_1, Rules::V4_4];

type Holders = BTreeMap<Pubkey, AccountSharedData>;

/// A store that lets the node work before and after each read.
#[derive(Default)]
struct Interrupted {
    memory: Memory,
    work: Mutex<Option<Box<dyn FnMut() + Send>>>,
}

impl Interrupted {
    fn around<T>(&self, read: impl FnOnce() -> T) -> T {
        self.interrupt();
        let result = read();
        self.interrupt();
        result
    }

    fn interrupt(&self) {
        // The work's own reads find none.
        let Some(mut work) = lock(&self.work).take() else {
            return;
        };
        work();
        *lock(&self.work) = Some(work);
    }

    fn during<T>(&self, work: impl FnMut() + Send + 'static, read: impl FnOnce() -> T) -> T {
        *lock(&self.work) = Some(Box::new(work));
        let result = read();
        *lock(&self.work) = None;
        result
    }

    /// Does `work` at the interruption with this number. `None` if `read` has fewer.
    fn once_during<T>(
        &self,
        number: usize,
        work: impl FnOnce() + Send + 'static,
        read: impl FnOnce() -> T,
    ) -> Option<T> {
        let work = Arc::new(Mutex::new(Some(work)));
        let waiting = Arc::clone(&work);
        let mut count = 0;
        let when_due = move || {
            if count == number {
                lock(&waiting).take().expect("it is due only once")();
            }
            count += 1;
        };
        let result = self.during(when_due, read);
        lock(&work).is_none().then_some(result)
    }
}

impl Store for Interrupted {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.around(|| self.memory.get(space, key))
    }

    fn range(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        self.around(|| self.memory.range(space, from, to, limit))
    }

    fn range_back(
        &self,
        space: Space,
        from: &[u8],
        to: &[u8],
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        self.memory.range_back(space, from, to, limit)
    }

    fn commit(&self, batch: &Batch, durable: bool) -> Result<(), StoreError> {
        self.memory.commit(batch, durable)
    }

    fn tenants(&self) -> &Tenants {
        self.memory.tenants()
    }
}

/// The written root of a new chain. It has no cache, so that reads reach the store.
fn new_chain(undo_bytes: usize) -> (Arc<Interrupted>, Arc<Bank>) {
    new_chain_under(Rules::V4_4, undo_bytes)
}

/// A program that returns `code`, in a version that these rules let users deploy.
fn returning(rules: Rules, code: u8) -> Vec<u8> {
    match rules {
        Rules::V3_1 => sbpf::elf_v0(&[sbpf::set(0, code.into()), sbpf::EXIT]),
        Rules::V4_4 => v3_program(code),
    }
}

fn new_chain_under(rules: Rules, undo_bytes: usize) -> (Arc<Interrupted>, Arc<Bank>) {
    let mut genesis = localnet(8_192);
    genesis
        .brought
        .extend(program_accounts(PROGRAM, &returning(rules, 1), Some(FAUCET)));
    let buffer = Account {
        data: [&[1, 0, 0, 0, 1][..], FAUCET.as_ref(), &returning(rules, 2)].concat(),
        ..Account::empty(1_000_000_000, &bpf_loader_upgradeable::ID)
    };
    genesis.brought.insert(BUFFER, buffer);
    let config = genesis.build(&keyed(rules, &genesis)).unwrap();

    let store = Arc::<Interrupted>::default();
    let accounts = RootedAccounts::with_capacity(Arc::<Interrupted>::clone(&store), 0).with_undo_capacity(undo_bytes);
    let root = root_blocks(&Bank::genesis_block(&config, Arc::new(accounts)).unwrap(), 1);
    // A layer answers lookups until the undo log has dropped it.
    (store, root_blocks(&root, 2))
}

/// Roots and writes some empty blocks, one by one, and returns the last.
fn root_blocks(parent: &Arc<Bank>, count: usize) -> Arc<Bank> {
    let mut tip = Arc::clone(parent);
    for _ in 0..count {
        tip = finish(next(&tip));
        write_root(&tip);
    }
    tip
}

fn holding(owner: &Pubkey, amount: u64) -> AccountSharedData {
    let mut data = [MINT.as_ref(), owner.as_ref(), &amount.to_le_bytes()].concat();
    data.resize(165, 0);
    let account = Account {
        data,
        ..Account::empty(1, &TOKEN_PROGRAMS[0])
    };
    account.into()
}

/// A bank, with the token accounts that it must show.
#[derive(Clone)]
struct Modeled {
    bank: Arc<Bank>,
    holders: Holders,
}

impl Modeled {
    /// A block that closes, creates, changes and gives away a third of the accounts. The slot decides which.
    fn child(&self, slots_later: u64) -> Self {
        let slot = self.bank.slot().saturating_add(slots_later);
        let mut bank = Bank::child(&self.bank, slot, NODE);
        let mut holders = self.holders.clone();
        for number in HOLDERS {
            let [choice, low, high, ..] = *blake3::hash(format!("{slot} {number}").as_bytes()).as_bytes();
            let amount = u64::from(u16::from_le_bytes([low, high]));
            match choice % 15 {
                0 => drop(holders.remove(&address(number))),
                owner @ 1..5 => drop(holders.insert(address(number), holding(&OWNERS[usize::from(owner % 2)], amount))),
                _ => continue,
            }
            let account = holders.get(&address(number)).cloned().unwrap_or_default();
            bank.state.store(address(number), account);
        }
        Self {
            bank: finish(bank),
            holders,
        }
    }

    fn check_by_address(&self) {
        for key in HOLDERS.step_by(4).map(address) {
            assert_eq!(self.bank.account(&key).as_ref(), self.holders.get(&key), "{key}");
        }
    }

    fn check_scan(&self) {
        let found = self
            .bank
            .scan(usize::MAX, &|_, account| *account.owner() == TOKEN_PROGRAMS[0]);
        assert_eq!(found, Vec::from_iter(self.holders.clone()));
    }

    fn check_search(&self) {
        let search = Search::by(TOKEN_PROGRAMS[0], Key::TokenOwner(OWNERS[0]));
        let mut found = Holders::new();
        self.bank.search(&search, &mut |key, account| {
            found.insert(*key, account.clone()).is_none()
        });
        let mut expected = self.holders.clone();
        expected.retain(|_, account| search.finds(account));
        assert_eq!(found, expected);
    }

    fn check_largest(&self) {
        let measure = Measure::Tokens(MINT);
        let mut ranks: Vec<Rank> = self
            .holders
            .iter()
            .filter_map(|(key, account)| measure.rank(key, account))
            .collect();
        ranks.sort_by(|one, other| other.cmp(one));
        ranks.truncate(20);
        assert_eq!(self.bank.largest(measure, 20, &|_| true), ranks);
    }

    /// The accounts must add up to the bank's lattice hash, or this fails.
    fn check_snapshot(&self) {
        snapshot::write_parts(&self.bank, snapshot::PART_BYTES, &mut |_, _| Ok(())).unwrap();
    }
}

const CHECKS: [fn(&Modeled); 5] = [
    Modeled::check_by_address,
    Modeled::check_scan,
    Modeled::check_search,
    Modeled::check_largest,
    Modeled::check_snapshot,
];

/// A chain with token accounts at its written root.
fn modeled_chain(undo_bytes: usize) -> (Arc<Interrupted>, Modeled) {
    let (store, bank) = new_chain(undo_bytes);
    // The genesis has the native mint.
    let holders = Holders::from_iter(bank.scan(usize::MAX, &|_, account| *account.owner() == TOKEN_PROGRAMS[0]));
    let root = (0..5).fold(Modeled { bank, holders }, |parent, _| parent.child(1));
    write_root(&root.bank);
    let bank = root_blocks(&root.bank, 4);
    (store, Modeled { bank, ..root })
}

/// Moves the root as a node does, in steps between which a reader may run.
struct Node {
    root: Modeled,
    /// The next root, and the one after it.
    next: Modeled,
    tip: Modeled,
    steps: usize,
}

impl Node {
    fn new(root: Modeled) -> Self {
        let next = root.child(1).child(1);
        let tip = next.child(1);
        Self {
            root,
            next,
            tip,
            steps: 0,
        }
    }

    fn step(&mut self) {
        let bank = &self.next.bank;
        match self.steps % 4 {
            0 => bank.rooted_accounts().store().commit(&bank.root_batch(), true).unwrap(),
            1 => bank.squash(),
            2 => {
                bank.written();
                self.shift();
            }
            // Most moves are not written.
            _ => {
                bank.squash();
                self.shift();
            }
        }
        self.steps += 1;
    }

    fn shift(&mut self) {
        let tip = self.tip.child(1);
        self.root = std::mem::replace(&mut self.next, std::mem::replace(&mut self.tip, tip));
    }
}

#[test]
fn the_root_keeps_its_state_at_every_step_of_the_next_moves() {
    let (_, root) = modeled_chain(UNDO_BYTES_MAX);
    root.bank.rooted_accounts().build_index(&mut || true).unwrap();
    let mut node = Node::new(root.clone());
    for _ in 0..8 {
        node.step();
        CHECKS.iter().for_each(|check| check(&root));
    }
    assert_ne!(node.root.holders, root.holders);
}

#[test]
fn a_block_that_the_root_jumped_over_and_an_abandoned_fork_keep_their_states() {
    let (_, root) = modeled_chain(UNDO_BYTES_MAX);
    root.bank.rooted_accounts().build_index(&mut || true).unwrap();
    let passed = root.child(1);
    let abandoned = [root.child(2), passed.child(2).child(1)];
    let mut node = Node::new(passed.child(4));
    node.root.bank.squash();
    drop(root);

    for _ in 0..4 {
        for held in abandoned.iter().chain([&passed]) {
            CHECKS.iter().for_each(|check| check(held));
        }
        node.step();
    }
    assert!(!passed.bank.is_rooted());
}

#[test]
fn the_root_may_move_at_any_access_to_the_store_of_any_read() {
    for has_index in [false, true] {
        let (store, root) = modeled_chain(UNDO_BYTES_MAX);
        if has_index {
            root.bank.rooted_accounts().build_index(&mut || true).unwrap();
        }
        let node = Arc::new(Mutex::new(Node::new(root)));

        // Each read is interrupted five times, so the reads begin at all four steps of the node.
        for check in CHECKS {
            for (skipped, is_tip) in [(0, false), (1, true), (2, false), (5, true)] {
                let (held, first_step) = {
                    let node = lock(&node);
                    (if is_tip { node.tip.clone() } else { node.root.clone() }, node.steps)
                };
                let working = Arc::clone(&node);
                let mut interruptions = 0;
                let work = move || {
                    if (skipped..skipped + 5).contains(&interruptions) {
                        lock(&working).step();
                    }
                    interruptions += 1;
                };
                store.during(work, || check(&held));
                assert!(is_tip || lock(&node).steps > first_step, "the read was not interrupted");
            }
        }
    }
}

#[test]
fn a_scan_keeps_its_state_if_the_root_moves_between_any_two_of_its_accounts() {
    let (_, root) = modeled_chain(UNDO_BYTES_MAX);
    let mut node = Node::new(root.clone());
    let mut found = Holders::new();
    root.bank.visit_owned(&TOKEN_PROGRAMS[0], &mut |key, account| {
        node.step();
        found.insert(*key, account.clone()).is_none()
    });
    assert_eq!(found, root.holders);
    assert!(node.steps > RANKED_MAX);
}

#[test]
fn the_largest_accounts_of_an_old_bank_include_those_that_have_shrunk_since() {
    let (_, root) = modeled_chain(UNDO_BYTES_MAX);
    let measure = Measure::Tokens(MINT);
    let ranks = root
        .holders
        .iter()
        .filter_map(|(key, account)| measure.rank(key, account));
    let mut shrunk = next(&root.bank);
    shrunk
        .state
        .store(ranks.max().unwrap().address(), holding(&OWNERS[0], 0));
    write_root(&finish(shrunk));
    root.check_largest();
}

#[test]
fn the_undo_log_holds_only_the_last_move_without_a_reader_and_shrinks_after_one() {
    let (_, root) = new_chain(UNDO_BYTES_MAX);
    let accounts = Arc::clone(root.rooted_accounts());
    let mut fork = std::collections::VecDeque::from([root]);
    let mut advance = |blocks| {
        for _ in 0..blocks {
            // As in a node, many blocks lie above the root.
            while fork.len() < 8 {
                fork.push_back(finish(next(&fork[fork.len() - 1])));
            }
            fork[1].squash();
            fork.pop_front();
        }
        Arc::clone(&fork[0])
    };

    let held = advance(4);
    let one_move = accounts.undo.bytes();
    assert!(one_move < 400_000, "{one_move}");
    advance(10);
    assert!(accounts.undo.bytes() > 9 * one_move);
    drop(held);
    advance(10);
    assert!(accounts.undo.bytes() < one_move * 3 / 2);
}

#[test]
fn a_full_undo_log_expires_the_oldest_bank_and_no_other() {
    let (_, oldest) = modeled_chain(SMALL_LOG_BYTES);
    let accounts = oldest.bank.rooted_accounts();
    let mut roots = vec![oldest.clone()];
    while oldest.bank.read(|_| ()).is_ok() {
        oldest.check_scan();
        let root = roots[roots.len() - 1].child(1);
        write_root(&root.bank);
        roots.push(root);
        assert!(roots.len() < 10, "nothing has expired");
    }

    assert!(roots.len() > 3 && accounts.undo.bytes() <= SMALL_LOG_BYTES);
    assert_eq!(oldest.bank.read(Bank::clock), Err(Expired));
    assert_eq!(
        oldest.bank.read(|bank| bank.largest(Measure::Lamports, 1, &|_| true)),
        Err(Expired)
    );
    let copied = snapshot::write_parts(&oldest.bank, snapshot::PART_BYTES, &mut |_, _| Ok(()));
    assert!(matches!(copied, Err(snapshot::SnapshotError::Expired(_))));
    for root in &roots[1..] {
        assert_eq!(root.bank.read(|_| root.check_scan()), Ok(()));
    }
}

#[test]
fn a_scan_that_expires_ends_before_it_shows_a_wrong_account() {
    let (_, root) = modeled_chain(SMALL_LOG_BYTES);
    let mut node = Node::new(root.clone());
    let mut visited = 0;
    let mut visit = |key: &Pubkey, account: &AccountSharedData| {
        assert_eq!(Some(account), root.holders.get(key));
        visited += 1;
        node.step();
        true
    };
    assert_eq!(
        root.bank.read(|bank| bank.visit_owned(&TOKEN_PROGRAMS[0], &mut visit)),
        Err(Expired)
    );
    assert!((1..root.holders.len()).contains(&visited), "{visited}");
}

#[test]
fn one_move_of_any_size_expires_neither_the_old_root_nor_a_bank_on_the_roots_fork() {
    let (_, root) = modeled_chain(0);
    let far = (0..4).fold(root.clone(), |parent, _| parent.child(1));
    let tip = far.child(1);
    write_root(&far.bank);
    assert_eq!(root.bank.read(|_| root.check_scan()), Ok(()));

    let later = tip.child(1).child(1);
    write_root(&tip.bank);
    write_root(&later.bank.parent().unwrap());
    assert_eq!(root.bank.read(|_| ()), Err(Expired));
    assert_eq!(later.bank.read(|_| later.check_scan()), Ok(()));
}

#[test]
fn the_banks_of_a_replaced_node_serve_until_its_successor_writes() {
    let (store, old) = modeled_chain(UNDO_BYTES_MAX);
    let successor = Modeled {
        bank: Bank::restore(Arc::new(RootedAccounts::new(store))).unwrap(),
        holders: old.holders.clone(),
    };
    let unwritten = successor.child(1);
    unwritten.bank.squash();
    assert_eq!(old.bank.read(|_| old.check_scan()), Ok(()));

    let written = unwritten.child(1);
    let mut visit = |key: &Pubkey, account: &AccountSharedData| {
        assert_eq!(Some(account), old.holders.get(key));
        write_root(&written.bank);
        true
    };
    assert_eq!(
        old.bank.read(|bank| bank.visit_owned(&TOKEN_PROGRAMS[0], &mut visit)),
        Err(Expired)
    );
    assert_eq!(successor.bank.read(|_| successor.check_scan()), Ok(()));
}

#[test]
fn a_long_chain_of_unrooted_banks_is_freed_without_recursion() {
    let mut base = Arc::new(crate::undo::UndoLog::new(0).base());
    let first = Arc::downgrade(&base);
    for _ in 0..200_000 {
        base = Arc::new(base.child());
    }
    drop(base);
    assert_eq!(first.strong_count(), 0);
}

/// A block that upgrades [`PROGRAM`] from [`BUFFER`].
fn upgrade(parent: &Arc<Bank>) -> Arc<Bank> {
    let data = sundog_cheats::program::data_address(&parent.account(&PROGRAM).unwrap()).unwrap();
    let mut accounts = Vec::from([data, PROGRAM, BUFFER, FAUCET].map(|key| AccountMeta::new(key, false)));
    accounts.extend([sysvar::rent::ID, sysvar::clock::ID].map(|key| AccountMeta::new_readonly(key, false)));
    accounts.push(AccountMeta::new(FAUCET, true));
    let instruction = Instruction::new_with_bincode(bpf_loader_upgradeable::ID, &3_u32, accounts);

    let mut bank = next(parent);
    assert_eq!(cheats::status(&mut bank, &[instruction]), Ok(()));
    finish(bank)
}

/// What [`PROGRAM`] returns in a simulation.
fn call(bank: &Bank) -> Result<(), TransactionError> {
    let instruction = Instruction::new_with_bytes(PROGRAM, &[], Vec::new());
    let transaction = unsigned(&[instruction], &FAUCET, bank.last_blockhash());
    bank.simulate(transaction, None).outcome?.status
}

#[test]
fn an_old_bank_simulates_a_program_as_it_was_before_a_rooted_upgrade() {
    for rules in BOTH_RULES {
        let (_, old) = new_chain_under(rules, UNDO_BYTES_MAX);
        let mut root = upgrade(&old);
        for _ in 0..4 {
            root = root_blocks(&root, 1);
            assert_eq!([call(&old), call(&root)], [custom(1), custom(2)]);
        }
    }
}

#[test]
fn a_simulation_on_an_abandoned_fork_leaves_its_upgrade_out_of_the_roots_programs() {
    for rules in BOTH_RULES {
        let (_, parent) = new_chain_under(rules, UNDO_BYTES_MAX);
        let abandoned = finish(next(&upgrade(&parent)));
        let root = root_blocks(&finish(Bank::child(&parent, Slot::new(10), NODE)), 3);
        assert_eq!([call(&abandoned), call(&root)], [custom(2), custom(1)]);
    }
}

#[test]
fn two_versions_of_a_block_do_not_see_each_others_upgrades() {
    for rules in BOTH_RULES {
        let (_, parent) = new_chain_under(rules, UNDO_BYTES_MAX);
        let dumped = finish(next(&upgrade(&parent)));
        let kept = finish(next(&finish(next(&parent))));
        assert_eq!(dumped.slot(), kept.slot());
        assert_eq!([call(&dumped), call(&kept)], [custom(2), custom(1)]);
    }
}

#[test]
fn an_upgrade_may_be_rooted_at_any_point_of_a_simulation() {
    BOTH_RULES.into_iter().for_each(root_an_upgrade_at_every_point);
}

fn root_an_upgrade_at_every_point(rules: Rules) {
    for number in 0.. {
        let (store, old) = new_chain_under(rules, UNDO_BYTES_MAX);
        let upgraded = upgrade(&old);
        let work = move || assert_eq!(call(&root_blocks(&upgraded, 3)), custom(2));
        let Some(result) = store.once_during(number, work, || call(&old)) else {
            return assert!(number > 4, "only {number} interruptions");
        };
        assert_eq!(result, custom(1), "at interruption {number}");
    }
}

#[test]
fn a_simulation_that_expires_at_any_point_fails_and_leaves_the_roots_programs_intact() {
    BOTH_RULES.into_iter().for_each(expire_a_simulation_at_every_point);
}

fn expire_a_simulation_at_every_point(rules: Rules) {
    for number in 0.. {
        let (store, old) = new_chain_under(rules, 0);
        let tip = finish(next(&finish(next(&finish(next(&old))))));
        let rooted = tip.parent().unwrap();
        let work = move || {
            write_root(&rooted.parent().unwrap());
            write_root(&rooted);
        };
        let Some(result) = store.once_during(number, work, || old.read(call)) else {
            return assert!(number > 4, "only {number} interruptions");
        };
        assert_eq!(
            (result, call(&tip)),
            (Err(Expired), custom(1)),
            "at interruption {number}"
        );
    }
}
