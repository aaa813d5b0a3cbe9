//! Streams over a journal and a ledger that the tests fill.

mod deshred;
mod limits;

use crate::geyser::{
    Journal, Source,
    filters::{FILTERS_MAX, Filters},
    journal::{BLOCKS_MAX, EVENTS_MAX, UNREAD_TRANSACTIONS_MAX},
    reader::Reader,
    server::Calls,
    subscription::STREAMS_MAX,
    updates,
};
use futures_util::{StreamExt as _, stream};
use solana_account::Account;
use solana_signer::Signer as _;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};
use sundog_cheats::Timeline;
use sundog_ledger::{Block, FrozenBlock, SlotMeta};
use sundog_rpc::{BankView, ChainEvent, Commitment};
use sundog_types::{
    Hash, Pubkey, Slot,
    block::{AccountWrite, BlockDetails},
    entry::DeshreddedBatch,
    executed::{ExecutedTransaction, StatusMeta, TokenBalance},
};
use tokio::sync::{broadcast, watch};
use yellowstone_grpc_proto::{
    geyser::{
        self as proto, SubscribeRequest, subscribe_request_filter_accounts_filter::Filter,
        subscribe_request_filter_accounts_filter_lamports::Cmp, subscribe_request_filter_accounts_filter_memcmp::Data,
        subscribe_update::UpdateOneof as Kind,
    },
    tonic::{Code, Status},
};

struct Node {
    journal: watch::Sender<Journal>,
    ledger: Mutex<BTreeMap<Slot, (FrozenBlock, Commitment)>>,
    timeline: Mutex<Arc<Timeline>>,
    batches: broadcast::Sender<DeshreddedBatch>,
}

impl Source for Node {
    fn next_block(&self, from: Slot, at_least: Commitment) -> Option<(Slot, Commitment, Hash)> {
        let ledger = self.ledger.lock().expect("no panic");
        ledger
            .range(from..)
            .map(|(slot, (block, level))| (*slot, *level, block.meta.bank_hash))
            .find(|found| found.1 >= at_least)
    }

    fn stored(&self, slot: Slot) -> Option<FrozenBlock> {
        self.ledger
            .lock()
            .expect("no panic")
            .get(&slot)
            .map(|(block, _)| block.clone())
    }

    fn first_kept(&self) -> Slot {
        self.next_block(Slot::ZERO, Commitment::Processed)
            .map_or(Slot::ZERO, |found| found.0)
    }

    fn newest_bank(&self, _: Commitment) -> Arc<dyn BankView> {
        unreachable!("streams read no bank")
    }

    fn subscribe_to_batches(&self) -> Option<broadcast::Receiver<DeshreddedBatch>> {
        Some(self.batches.subscribe())
    }

    fn timeline(&self) -> Arc<Timeline> {
        Arc::clone(&self.timeline.lock().expect("no panic"))
    }
}

fn block(slot: u64, parent: u64) -> FrozenBlock {
    let bank_hash = Hash::new_from_array(
        [slot, parent, 0, 0]
            .map(u64::to_le_bytes)
            .concat()
            .try_into()
            .expect("32 bytes"),
    );
    let meta = SlotMeta {
        parent: Slot::new(parent),
        bank_hash,
        ..SlotMeta::default()
    };
    FrozenBlock::new(
        Block {
            slot: Slot::new(slot),
            meta,
            transactions: Vec::new(),
        },
        BlockDetails::default(),
    )
}

fn key(byte: u8) -> Pubkey {
    Pubkey::new_from_array([byte; 32])
}

fn write(byte: u8, data: Vec<u8>, writer: Option<u32>) -> AccountWrite {
    let account = Account {
        lamports: byte.into(),
        data,
        owner: key(10 + byte),
        ..Account::default()
    }
    .into();
    AccountWrite {
        address: key(byte),
        account,
        writer,
    }
}

impl Node {
    fn new() -> Arc<Self> {
        Arc::new(Self {
            journal: watch::Sender::new(Journal::new(Slot::ZERO)),
            ledger: Mutex::default(),
            timeline: Mutex::default(),
            batches: broadcast::Sender::new(4),
        })
    }

    fn freeze(&self, block: FrozenBlock) {
        self.ledger
            .lock()
            .expect("no panic")
            .insert(block.slot, (block.clone(), Commitment::Processed));
        self.journal
            .send_if_modified(|journal| journal.note(&ChainEvent::Frozen(Arc::new(block))));
    }

    fn finalize(&self, slot: u64) {
        if let Some((block, level)) = self.ledger.lock().expect("no panic").get_mut(&Slot::new(slot)) {
            *level = Commitment::Finalized;
            self.journal
                .send_if_modified(|journal| journal.finalize(block.slot, block.meta.bank_hash));
        }
    }

    /// Adds blocks, each of which finalizes the one 32 below.
    fn grow(&self, slots: std::ops::RangeInclusive<u64>) {
        for slot in slots {
            self.freeze(block(slot, slot - 1));
            self.finalize(slot.saturating_sub(32));
        }
    }

    fn subscribe(self: &Arc<Self>, level: Commitment, from: Option<u64>) -> Reader {
        let mut reader = Reader::new(self.journal.subscribe(), self.clone());
        reader.ask(slots_and_blocks(level), from.map(Slot::new));
        reader
    }
}

fn slots_and_blocks(level: Commitment) -> Filters {
    let (slots, blocks_meta) = ([Default::default()].into(), [Default::default()].into());
    let request = SubscribeRequest {
        slots,
        blocks_meta,
        commitment: Some(level as i32),
        ..Default::default()
    };
    Filters::new(request).expect("it is valid")
}

/// What a stream has to send: `b` for a block or the first letter of a level, with the bank's id.
fn read(reader: &mut Reader) -> Result<Vec<(char, u64)>, Status> {
    let mut all = Vec::new();
    while reader.is_behind() {
        all.extend(reader.step()?.map(|update| match update.update_oneof {
            Some(Kind::BlockMeta(meta)) => ('b', meta.bank_id),
            Some(Kind::Slot(slot)) => (['p', 'c', 'f'][slot.status as usize], slot.bank_id()),
            other => panic!("{other:?}"),
        }));
    }
    Ok(all)
}

fn slots(all: &[(char, u64)], kind: char) -> Vec<u64> {
    all.iter()
        .filter(|update| update.0 == kind)
        .map(|update| update.1 / 1_000)
        .collect()
}

#[test]
fn levels_are_filled_in_for_ancestors_and_neither_a_fork_nor_a_lost_version_reaches_them() {
    let node = Node::new();
    let [mut processed, mut confirmed] =
        [Commitment::Processed, Commitment::Confirmed].map(|level| node.subscribe(level, None));
    [block(1, 0), block(2, 1), block(3, 2), block(3, 1)]
        .into_iter()
        .for_each(|block| node.freeze(block));
    node.finalize(3);
    let later = [
        ('b', 1_000),
        ('c', 1_000),
        ('b', 3_001),
        ('c', 3_001),
        ('f', 1_000),
        ('f', 3_001),
    ];
    assert_eq!(read(&mut confirmed).expect("no gap")[4..], later);
    let each = [1_000, 2_000, 3_000, 3_001]
        .map(|bank| [('b', bank), ('p', bank)])
        .concat();
    assert_eq!(read(&mut processed).expect("no gap")[..8], each);
}

#[test]
fn after_time_travel_streams_use_the_traveled_slots_even_before_the_node_builds_on_the_jump() {
    let timeline = serde_json::json!({"paused_at": null, "first": 0, "jumps": [{"slot": 2, "offset": 998}]});
    let timeline: Timeline = serde_json::from_value(timeline).expect("a timeline");
    let numbers = |reader: &mut Reader| {
        let mut numbers = Vec::new();
        while reader.is_behind() {
            numbers.extend(reader.step().expect("no gap").map(|update| match update.update_oneof {
                Some(Kind::BlockMeta(meta)) => (meta.slot, meta.parent_slot),
                Some(Kind::Slot(slot)) => (slot.slot, slot.parent()),
                other => panic!("{other:?}"),
            }));
        }
        numbers
    };
    let node = Node::new();
    let mut live = node.subscribe(Commitment::Processed, None);
    let mut jump = block(2, 1);
    let write = AccountWrite {
        address: sundog_cheats::TIMELINE,
        account: timeline.to_account().into(),
        writer: None,
    };
    Arc::make_mut(&mut jump.details).writes.push(write);
    node.freeze(block(1, 0));
    node.freeze(jump);
    assert_eq!(numbers(&mut live), [(1, 0), (1, 0), (1_000, 1), (1_000, 1)]);

    *node.timeline.lock().expect("no panic") = Arc::new(timeline);
    node.freeze(block(3, 2));
    let resumed = numbers(&mut node.subscribe(Commitment::Processed, Some(500)));
    assert_eq!(resumed, [(1_000, 1), (1_000, 1), (1_001, 1_000), (1_001, 1_000)]);
}

#[test]
fn a_stream_resumes_across_a_reset_only_if_no_slot_number_is_used_twice() {
    let resume = |offset: u64, from| {
        let jumps = serde_json::json!([{"slot": 3, "offset": offset}, {"slot": 6, "offset": 0}]);
        let timeline = serde_json::json!({"paused_at": null, "first": 6, "jumps": jumps});
        let node = Node::new();
        node.grow(1..=8);
        *node.timeline.lock().expect("no panic") = Arc::new(serde_json::from_value(timeline).expect("a timeline"));
        read(&mut node.subscribe(Commitment::Processed, Some(from)))
            .err()
            .map(|status| status.code())
    };
    assert_eq!([resume(0, 2), resume(50, 6)], [None; 2]);
    assert_eq!([resume(50, 2), resume(50, 4)], [Some(Code::OutOfRange); 2]);
}

#[test]
fn from_any_slot_each_block_and_each_status_comes_once_and_in_order() {
    for (level, from) in Commitment::ALL
        .into_iter()
        .flat_map(|level| [1, 700, 1_468, 1_469, 1_490, 1_510].map(|from| (level, from)))
    {
        let node = Node::new();
        node.grow(1..=1_500);
        let mut reader = node.subscribe(level, Some(from));
        let mut all = read(&mut reader).expect("it is kept");
        node.grow(1_501..=1_700);
        all.extend(read(&mut reader).expect("the ledger has what memory has not"));
        let last = if level == Commitment::Processed { 1_700 } else { 1_668 };
        for (kind, last) in [('b', last), ('p', 1_700), ('c', 1_668), ('f', 1_668)] {
            assert_eq!(
                slots(&all, kind),
                Vec::from_iter(from..=last),
                "{kind} at {level:?} from {from}"
            );
        }
    }
}

#[test]
fn a_request_that_is_sent_again_with_its_from_slot_repeats_nothing() {
    let node = Node::new();
    node.grow(1..=50);
    let mut reader = node.subscribe(Commitment::Processed, Some(40));
    assert_eq!(
        slots(&read(&mut reader).expect("it is kept"), 'b'),
        Vec::from_iter(40..=50)
    );
    reader.ask(slots_and_blocks(Commitment::Processed), Some(Slot::new(40)));
    node.grow(51..=52);
    assert_eq!(slots(&read(&mut reader).expect("no gap"), 'b'), [51, 52]);
}

#[test]
fn a_slow_reader_is_told_from_which_slot_to_go_on_and_that_works_while_the_ledger_has_it() {
    let node = Node::new();
    let mut reader = node.subscribe(Commitment::Finalized, None);
    node.grow(1..=40);
    assert_eq!(slots(&read(&mut reader).expect("no gap"), 'b').last(), Some(&8));
    node.grow(41..=EVENTS_MAX as u64);
    let lagged = read(&mut reader).expect_err("its events are gone");
    assert!(
        lagged.code() == Code::Internal && lagged.message().ends_with("from_slot 9"),
        "{lagged}"
    );
    let again = || read(&mut node.subscribe(Commitment::Finalized, Some(9))).map_err(|status| status.code());
    assert_eq!(
        again().map(|all| slots(&all, 'b')),
        Ok((9..=EVENTS_MAX as u64 - 32).collect())
    );
    node.ledger.lock().expect("no panic").retain(|slot, _| slot.get() > 9);
    assert_eq!(again(), Err(Code::OutOfRange));
}

#[test]
fn events_that_the_journal_missed_end_streams_and_leave_no_gap() {
    let node = Node::new();
    node.grow(1..=50);
    let (mut reader, mut blocks) = (node.subscribe(Commitment::Finalized, Some(1)), Vec::new());
    node.journal.send_modify(Journal::interrupt);
    for slot in 51..=120 {
        node.grow(slot..=slot);
        match read(&mut reader) {
            Ok(all) => blocks.extend(slots(&all, 'b')),
            Err(_) => reader = node.subscribe(Commitment::Finalized, Some(blocks.len() as u64 + 1)),
        }
    }
    assert_eq!(blocks, Vec::from_iter(1..=88));
}

#[test]
fn memory_holds_only_so_many_blocks_and_bytes() {
    let node = Node::new();
    let held = || {
        (1..=200)
            .filter(|slot| {
                node.journal
                    .borrow()
                    .block(&block(*slot, slot - 1).meta.bank_hash)
                    .is_some()
            })
            .count()
    };
    node.grow(1..=100);
    assert_eq!(held(), BLOCKS_MAX);
    let details = Arc::new(BlockDetails {
        writes: vec![write(1, vec![0; 10 << 20], None)],
        ..BlockDetails::default()
    });
    (101..=110).for_each(|slot| {
        node.freeze(FrozenBlock {
            details: Arc::clone(&details),
            ..block(slot, slot - 1)
        })
    });
    assert_eq!(held(), 6);
}

#[test]
fn busy_blocks_stay_in_memory_only_once_a_stream_has_opened() {
    let node = Node::new();
    let payer = solana_keypair::Keypair::new_from_array([1; 32]);
    let transaction = sundog_types::payments::transfer(&payer, &key(2), 1, Hash::default());
    let transactions = vec![
        ExecutedTransaction {
            transaction,
            meta: StatusMeta::default()
        };
        UNREAD_TRANSACTIONS_MAX / 2
    ];
    let held_after = |slots: std::ops::RangeInclusive<u64>| {
        for slot in slots {
            node.freeze(FrozenBlock {
                transactions: transactions.clone(),
                ..block(slot, slot - 1)
            });
        }
        (1..=10)
            .filter(|slot| {
                node.journal
                    .borrow()
                    .block(&block(*slot, slot - 1).meta.bank_hash)
                    .is_some()
            })
            .count()
    };
    assert_eq!(held_after(1..=5), 2);
    let mut reader = node.subscribe(Commitment::Processed, Some(1));
    assert_eq!(held_after(6..=10), 7);
    assert_eq!(
        slots(&read(&mut reader).expect("the ledger has the older ones"), 'b'),
        Vec::from_iter(1..=10)
    );
}

#[tokio::test]
async fn a_stream_too_many_is_refused_until_one_ends() {
    let node = Node::new();
    let calls = Calls::new(node.journal.subscribe(), node.clone(), String::new());
    let open = || calls.open(stream::empty().boxed()).map_err(|status| status.code());
    let mut streams: Vec<_> = (0..STREAMS_MAX).flat_map(|_| open()).collect();
    assert_eq!(
        (streams.len(), open().err()),
        (STREAMS_MAX, Some(Code::ResourceExhausted))
    );
    streams.pop();
    assert!(open().is_ok());
}

/// For each update of a block, the names of its filters.
fn passing(request: SubscribeRequest, block: FrozenBlock) -> Vec<String> {
    let filters = Arc::new(Filters::new(request).expect("it is valid"));
    updates::of_block(&*Node::new(), &filters, Arc::new(block), 0, &Timeline::default())
        .unwrap()
        .map(|update| update.filters.join(" "))
        .collect()
}

fn with(conditions: Vec<Filter>) -> proto::SubscribeRequestFilterAccounts {
    let filters = conditions
        .into_iter()
        .map(|filter| proto::SubscribeRequestFilterAccountsFilter { filter: Some(filter) });
    proto::SubscribeRequestFilterAccounts {
        filters: filters.collect(),
        ..Default::default()
    }
}

fn holds(offset: u64, data: Data) -> Filter {
    Filter::Memcmp(proto::SubscribeRequestFilterAccountsFilterMemcmp {
        offset,
        data: Some(data),
    })
}

#[test]
fn an_account_passes_a_filter_if_all_its_parts_match() {
    type Asked = proto::SubscribeRequestFilterAccounts;
    let lamports = |cmp| Filter::Lamports(proto::SubscribeRequestFilterAccountsFilterLamports { cmp: Some(cmp) });
    let accounts = [
        (
            "address",
            Asked {
                account: vec![key(1).to_string()],
                ..Asked::default()
            },
        ),
        (
            "both",
            Asked {
                account: vec![key(1).to_string()],
                owner: vec![key(12).to_string()],
                ..Asked::default()
            },
        ),
        (
            "owner",
            Asked {
                owner: vec![key(12).to_string()],
                ..Asked::default()
            },
        ),
        (
            "unsigned",
            Asked {
                nonempty_txn_signature: Some(false),
                ..Asked::default()
            },
        ),
        (
            "data",
            with(vec![
                Filter::Datasize(3),
                holds(1, Data::Base64("AgM=".into())),
                holds(0, Data::Base58("2".into())),
            ]),
        ),
        ("far", with(vec![holds(u64::MAX, Data::Bytes(vec![1]))])),
        (
            "rich",
            with(vec![
                lamports(Cmp::Gt(1)),
                lamports(Cmp::Lt(3)),
                lamports(Cmp::Ne(0)),
                lamports(Cmp::Eq(2)),
            ]),
        ),
        ("token", with(vec![Filter::TokenAccountState(true)])),
    ];
    let request = SubscribeRequest {
        accounts: accounts.map(|(name, filter)| (name.to_owned(), filter)).into(),
        ..Default::default()
    };
    let writes = vec![
        write(1, vec![1, 2, 3], Some(0)),
        write(2, vec![1; 165], None),
        write(3, Vec::new(), Some(0)),
    ];
    let details = Arc::new(BlockDetails {
        writes,
        ..BlockDetails::default()
    });
    assert_eq!(
        passing(request, FrozenBlock { details, ..block(1, 0) }),
        ["address data", "owner rich token unsigned"]
    );
}

#[test]
fn a_transaction_passes_by_its_outcome_its_accounts_and_the_owners_of_its_tokens() {
    type Asked = proto::SubscribeRequestFilterTransactions;
    let payer = solana_keypair::Keypair::new_from_array([1; 32]);
    let tokens = |amount| {
        vec![TokenBalance {
            account_index: 1,
            mint: key(0),
            owner: key(7),
            program_id: key(0),
            amount,
            decimals: 0,
        }]
    };
    let paid = |to: u8, status| ExecutedTransaction {
        transaction: sundog_types::payments::transfer(&payer, &key(to), 1, Hash::default()),
        meta: StatusMeta {
            status,
            pre_token_balances: tokens(2),
            post_token_balances: tokens(to.into()),
            ..StatusMeta::default()
        },
    };
    let transactions = vec![
        paid(1, Ok(())),
        paid(2, Err(solana_transaction_error::TransactionError::AccountInUse)),
    ];
    let owner = |token_accounts| Asked {
        account_include: vec![key(7).to_string()],
        token_accounts,
        ..Asked::default()
    };
    let filters = [
        (
            "excluded",
            Asked {
                account_exclude: vec![key(2).to_string()],
                ..Asked::default()
            },
        ),
        (
            "failed",
            Asked {
                failed: Some(true),
                ..Asked::default()
            },
        ),
        ("holder", owner(Some(0))),
        ("moved", owner(Some(1))),
        ("named", owner(None)),
        (
            "required",
            Asked {
                account_required: vec![key(2).to_string(), payer.pubkey().to_string()],
                ..Asked::default()
            },
        ),
        (
            "signature",
            Asked {
                signature: Some(transactions[0].signature().to_string()),
                ..Asked::default()
            },
        ),
        (
            "vote",
            Asked {
                vote: Some(true),
                ..Asked::default()
            },
        ),
    ];
    let request = SubscribeRequest {
        transactions: filters.map(|(name, filter)| (name.to_owned(), filter)).into(),
        ..Default::default()
    };
    assert_eq!(
        passing(
            request,
            FrozenBlock {
                transactions,
                ..block(1, 0)
            }
        ),
        ["excluded holder moved signature", "failed holder required"]
    );
}

#[test]
fn a_wrong_request_is_refused_with_its_cause() {
    let of = |filter| SubscribeRequest {
        accounts: [("mine".to_owned(), filter)].into(),
        ..Default::default()
    };
    let slice = proto::SubscribeRequestAccountsDataSlice {
        offset: 1,
        length: u64::MAX,
    };
    for (request, cause) in [
        (
            of(with(vec![Filter::Datasize(1); 5])),
            r#"filter "mine": use at most 4"#,
        ),
        (of(with(vec![holds(0, Data::Bytes(vec![0; 129]))])), "128 bytes"),
        (
            of(proto::SubscribeRequestFilterAccounts {
                cuckoo_accounts_filter: Some(Default::default()),
                ..Default::default()
            }),
            "cuckoo",
        ),
        (
            SubscribeRequest {
                commitment: Some(-1),
                ..Default::default()
            },
            "commitment",
        ),
        (
            SubscribeRequest {
                accounts_data_slice: vec![slice; 2],
                ..Default::default()
            },
            "overlap",
        ),
        (
            SubscribeRequest {
                slots: (0..=FILTERS_MAX)
                    .map(|name| (name.to_string(), Default::default()))
                    .collect(),
                ..Default::default()
            },
            "1024 filters",
        ),
    ] {
        assert!(Filters::new(request).is_err_and(|why| why.contains(cause)), "{cause}");
    }
}

#[test]
fn only_the_first_block_of_an_epoch_states_its_reward_partitions() {
    let filters = Arc::new(slots_and_blocks(Commitment::Processed));
    for (block_height, expected) in [(9, Some(3)), (10, None)] {
        let mut sysvar = write(1, bincode::serialize(&(10_u64, 3_u64)).expect("two numbers"), None);
        sysvar.address = Pubkey::from_str_const("SysvarEpochRewards1111111111111111111111111");
        let mut block = block(32, 31);
        block.meta.block_height = block_height;
        block.details = Arc::new(BlockDetails {
            writes: vec![sysvar],
            ..BlockDetails::default()
        });
        let update = updates::of_block(&*Node::new(), &filters, Arc::new(block), 0, &Timeline::default())
            .unwrap()
            .next()
            .expect("an update");
        let Some(Kind::BlockMeta(meta)) = update.update_oneof else {
            panic!("not the block's metadata")
        };
        assert_eq!(
            meta.rewards
                .expect("rewards")
                .num_partitions
                .map(|count| count.num_partitions),
            expected
        );
    }
}
