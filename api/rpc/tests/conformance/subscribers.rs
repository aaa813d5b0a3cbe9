//! Lives of subscriptions.

use crate::fake::{Fake, FakeBank, account, key};
use serde_json::{Value, json};
use solana_message::{Message, VersionedMessage, compiled_instruction::CompiledInstruction};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::sync::Arc;
use sundog_ledger::FrozenBlock;
use sundog_rpc::{
    ChainEvent, Commitment, SubscriptionEffect, SubscriptionInput, Subscriptions, Text,
    budget::{BUDGET_BYTES, Budget},
    chain::SignatureStatus,
    subscriptions::SubscriptionLimits,
};
use sundog_types::{
    Machine, Now, Signature, Slot,
    executed::{ExecutedTransaction, StatusMeta},
};

struct World {
    fake: Arc<Fake>,
    machine: Subscriptions,
    budget: Arc<Budget>,
}

/// Signature number `n`.
fn signature(n: u8) -> Signature {
    Signature::from([n; 64])
}

impl World {
    fn new() -> Self {
        Self::with(SubscriptionLimits::default())
    }

    fn with(limits: SubscriptionLimits) -> Self {
        let (fake, budget) = (Arc::new(Fake::default()), Budget::new(BUDGET_BYTES));
        let mut world = Self {
            machine: Subscriptions::new(limits, Arc::clone(&fake) as _, &budget),
            fake,
            budget,
        };
        assert_eq!(world.give(SubscriptionInput::Opened(1)), Vec::<(u64, Value)>::new());
        world
    }

    fn effects(&mut self, input: SubscriptionInput) -> Vec<SubscriptionEffect> {
        let mut out = Vec::new();
        self.machine.handle(
            Now {
                mono_us: 0,
                unix_ms: 1_234,
            },
            input,
            &mut out,
        );
        out
    }

    /// What is sent because of an input, by connection.
    fn give(&mut self, input: SubscriptionInput) -> Vec<(u64, Value)> {
        let sent = self.effects(input).into_iter().map(|effect| match effect {
            SubscriptionEffect::Send { connection, text } => {
                (connection, serde_json::from_slice(&text.to_vec()).expect("JSON"))
            }
            SubscriptionEffect::Close { connection } => (connection, json!("close")),
            SubscriptionEffect::Full => (0, json!("full")),
        });
        sent.collect()
    }

    fn say(&mut self, text: &str) -> Vec<(u64, Value)> {
        self.give(SubscriptionInput::Text {
            connection: 1,
            text: text.to_owned(),
        })
    }

    fn call(&mut self, method: &str, params: Value) -> Value {
        let call = json!({ "jsonrpc": "2.0", "id": 1, "method": method, "params": params }).to_string();
        let mut sent = self.say(&call);
        assert_eq!(sent.len(), 1);
        sent.remove(0).1
    }

    /// The number of a new subscription.
    #[track_caller]
    fn subscribe(&mut self, method: &str, params: Value) -> u64 {
        let reply = self.call(method, params);
        reply["result"].as_u64().unwrap_or_else(|| panic!("{reply}"))
    }

    /// Notifications because of an event: method, subscription, result.
    fn event(&mut self, event: ChainEvent) -> Vec<(String, u64, Value)> {
        let sent = self.give(SubscriptionInput::Event(event)).into_iter().map(|(_, text)| {
            let params = &text["params"];
            (
                text["method"].as_str().expect("a method").to_owned(),
                params["subscription"].as_u64().expect("an id"),
                params["result"].clone(),
            )
        });
        sent.collect()
    }

    /// The values told because the banks moved.
    fn moved(&mut self) -> Vec<Value> {
        self.event(ChainEvent::Moved)
            .into_iter()
            .map(|(_, _, mut result)| result["value"].take())
            .collect()
    }

    fn bank(&self, commitment: Commitment, slot: u64, change: impl FnOnce(&mut FakeBank)) {
        let mut bank = FakeBank::new(slot);
        change(&mut bank);
        self.fake.set_bank(commitment, bank);
    }

    fn land(&self, commitment: Commitment, status: Result<(), TransactionError>) {
        self.fake.set_status(
            signature(5),
            SignatureStatus {
                slot: Slot::new(160),
                status,
                commitment,
                confirmations: 1,
            },
        );
    }
}

fn frozen(slot: u64, parent: u64) -> FrozenBlock {
    // A vote for no slot; for another program, these bytes are no vote.
    let data = [vec![2], vec![0; 44]].concat();
    let transaction = |n: u8, program| {
        let message = Message {
            account_keys: vec![key(n), program],
            instructions: vec![CompiledInstruction {
                program_id_index: 1,
                accounts: vec![],
                data: data.clone(),
            }],
            ..Message::default()
        };
        ExecutedTransaction {
            transaction: VersionedTransaction {
                signatures: vec![signature(n)],
                message: VersionedMessage::Legacy(message),
            },
            meta: StatusMeta {
                logs: Some(vec![format!("log {n}")]),
                ..StatusMeta::default()
            },
        }
    };
    let vote_program = "Vote111111111111111111111111111111111111111"
        .parse()
        .expect("an address");
    FrozenBlock {
        slot: Slot::new(slot),
        meta: sundog_ledger::SlotMeta {
            parent: Slot::new(parent),
            ..Default::default()
        },
        entries: 2,
        entry_transactions_max: 1,
        transactions: vec![transaction(1, key(9)), transaction(2, vote_program)],
        changed: vec![key(2), key(20)],
        details: Default::default(),
    }
}

#[test]
fn a_signature_is_told_once_when_it_is_sure_enough() {
    let mut world = World::new();
    let id = world.subscribe(
        "signatureSubscribe",
        json!([signature(5).to_string(), { "commitment": "confirmed" }]),
    );
    assert!(world.moved().is_empty());
    world.bank(Commitment::Processed, 164, |_| {});
    world.land(Commitment::Processed, Ok(()));
    assert!(world.moved().is_empty());
    world.bank(Commitment::Confirmed, 164, |_| {});
    world.land(Commitment::Confirmed, Ok(()));
    let expect = json!({ "context": { "slot": 164 }, "value": { "err": null } });
    assert_eq!(
        world.event(ChainEvent::Moved),
        [("signatureNotification".to_owned(), id, expect)]
    );
    assert!(world.moved().is_empty());
    assert_eq!(world.machine.metrics().subscriptions, 0);
    assert_eq!(
        world.call("signatureUnsubscribe", json!([id]))["error"]["code"],
        json!(-32602)
    );
}

#[test]
fn a_pending_signature_is_looked_up_again_only_for_a_block_that_has_it() {
    let mut world = World::new();
    world.bank(Commitment::Processed, 163, |_| {});
    world.moved();
    // Its block has been executed, but the bank does not include it yet.
    let mut holding = frozen(165, 164);
    holding.transactions[0].transaction.signatures[0] = signature(5);
    world.event(ChainEvent::Frozen(Arc::new(frozen(164, 163))));
    world.event(ChainEvent::Frozen(Arc::new(holding)));
    world.subscribe(
        "signatureSubscribe",
        json!([signature(5).to_string(), { "commitment": "processed" }]),
    );
    assert!(world.moved().is_empty());

    // A lookup would find this status.
    world.land(Commitment::Processed, Ok(()));
    world.bank(Commitment::Processed, 164, |_| {});
    assert!(world.moved().is_empty());
    world.bank(Commitment::Processed, 165, |_| {});
    assert_eq!(world.moved(), [json!({ "err": null })]);
}

#[test]
fn a_signature_that_landed_before_is_told_at_the_next_event() {
    let mut world = World::new();
    world.land(Commitment::Finalized, Err(TransactionError::AccountNotFound));
    world.subscribe("signatureSubscribe", json!([signature(5).to_string()]));
    assert_eq!(world.moved(), [json!({ "err": "AccountNotFound" })]);
}

#[test]
fn receipt_is_told_once_to_those_who_asked() {
    let mut world = World::new();
    world.subscribe(
        "signatureSubscribe",
        json!([signature(2).to_string(), { "enableReceivedNotification": true }]),
    );
    world.subscribe("signatureSubscribe", json!([signature(2).to_string()]));
    let told = world.event(ChainEvent::Frozen(Arc::new(frozen(164, 163))));
    assert_eq!(told.len(), 1);
    assert_eq!(
        told[0].2,
        json!({ "context": { "slot": 164 }, "value": "receivedSignature" })
    );
    assert!(world.event(ChainEvent::Frozen(Arc::new(frozen(165, 164)))).is_empty());
}

#[test]
fn slots_roots_and_updates_are_told_as_they_happen() {
    let mut world = World::new();
    let slot = world.subscribe("slotSubscribe", Value::Null);
    let root = world.subscribe("rootSubscribe", json!([]));
    let updates = world.subscribe("slotsUpdatesSubscribe", json!([]));
    let created = ChainEvent::Created {
        slot: Slot::new(164),
        parent: Slot::new(163),
        root: Slot::new(150),
    };
    let update = |body: Value| ("slotsUpdatesNotification".to_owned(), updates, body);
    assert_eq!(
        world.event(created),
        [
            update(json!({ "type": "createdBank", "slot": 164, "parent": 163, "timestamp": 1234 })),
            (
                "slotNotification".to_owned(),
                slot,
                json!({ "slot": 164, "parent": 163, "root": 150 })
            ),
        ]
    );
    assert_eq!(
        world.event(ChainEvent::Rooted(Slot::new(151))),
        [
            update(json!({ "type": "root", "slot": 151, "timestamp": 1234 })),
            ("rootNotification".to_owned(), root, json!(151))
        ]
    );
    let stats = json!({ "numTransactionEntries": 2, "numSuccessfulTransactions": 2, "numFailedTransactions": 0, "maxTransactionsPerEntry": 1 });
    assert_eq!(
        world.event(ChainEvent::Frozen(Arc::new(frozen(164, 163)))),
        [update(
            json!({ "type": "frozen", "slot": 164, "timestamp": 1234, "stats": stats })
        )]
    );
    assert_eq!(world.call("slotUnsubscribe", json!([slot]))["result"], json!(true));
    assert_eq!(world.event(ChainEvent::FirstShred(Slot::new(165))).len(), 1);
}

#[test]
fn an_account_is_told_when_it_changed_and_when_it_is_gone() {
    let mut world = World::new();
    world.subscribe(
        "accountSubscribe",
        json!([key(2).to_string(), { "encoding": "base64", "commitment": "confirmed" }]),
    );
    assert!(world.moved().is_empty());
    let changed = |bank: &mut FakeBank| drop(bank.accounts.insert(key(2), account(7, vec![9], key(9))));
    world.bank(Commitment::Processed, 164, changed);
    assert!(world.moved().is_empty(), "another commitment");
    world.bank(Commitment::Confirmed, 164, changed);
    let told = world.moved();
    assert_eq!(
        (&told[0]["lamports"], &told[0]["data"]),
        (&json!(7), &json!(["CQ==", "base64"]))
    );
    assert!(world.moved().is_empty());
    world.bank(Commitment::Confirmed, 165, |bank| drop(bank.accounts.remove(&key(2))));
    let closed = world.moved().remove(0);
    assert_eq!([&closed["lamports"], &closed["rentEpoch"]], [0, 0]);
}

#[test]
fn an_account_that_a_block_wrote_as_it_was_is_told_once_too() {
    let mut world = World::new();
    world.bank(Commitment::Processed, 163, |_| {});
    world.moved();
    world.subscribe(
        "accountSubscribe",
        json!([key(2).to_string(), { "encoding": "base64", "commitment": "processed" }]),
    );
    world.event(ChainEvent::Frozen(Arc::new(frozen(164, 163))));
    world.bank(Commitment::Processed, 164, |_| {});
    assert_eq!((world.moved().len(), world.moved().len()), (1, 0));
}

#[test]
fn a_programs_changed_accounts_are_told_if_they_pass_the_filters() {
    let mut world = World::new();
    world.subscribe("programSubscribe", json!([key(9).to_string(), { "encoding": "base64", "commitment": "processed", "filters": [{ "dataSize": 4 }] }]));
    world.subscribe("programSubscribe", json!([key(9).to_string(), { "encoding": "base64", "commitment": "processed", "filters": [{ "dataSize": 5 }] }]));
    world.event(ChainEvent::Frozen(Arc::new(frozen(164, 163))));
    world.bank(Commitment::Processed, 164, |_| {});
    let told = world.moved();
    assert_eq!(told.len(), 1);
    assert_eq!(told[0]["pubkey"], json!(key(2).to_string()));
    assert!(world.moved().is_empty());
}

#[test]
fn an_expired_bank_delays_an_accounts_notification_and_closes_a_programs_subscriber() {
    let config = json!({ "encoding": "base64", "commitment": "processed" });
    let expire = |world: &mut World| {
        world.event(ChainEvent::Frozen(Arc::new(frozen(164, 163))));
        world.bank(Commitment::Processed, 164, |bank| bank.expired_at = Some(key(2)));
        world.give(SubscriptionInput::Event(ChainEvent::Moved))
    };

    let mut world = World::new();
    world.subscribe("accountSubscribe", json!([key(2).to_string(), config]));
    assert!(expire(&mut world).is_empty());
    world.bank(Commitment::Processed, 164, |bank| {
        bank.accounts.insert(key(2), account(7, Vec::new(), key(9)));
    });
    assert_eq!(world.moved()[0]["lamports"], 7);

    let mut world = World::new();
    world.subscribe("programSubscribe", json!([key(9).to_string(), config]));
    assert_eq!(expire(&mut world), [(1, json!("close"))]);
}

#[test]
fn logs_are_told_once_per_block_and_without_votes_unless_wanted() {
    let mut world = World::new();
    let config = json!({ "commitment": "processed" });
    let all = world.subscribe("logsSubscribe", json!(["all", config]));
    let votes = world.subscribe("logsSubscribe", json!(["allWithVotes", config]));
    let mentions = world.subscribe("logsSubscribe", json!([{ "mentions": [key(2).to_string()] }, config]));
    world.subscribe("logsSubscribe", json!(["all"]));
    world.event(ChainEvent::Frozen(Arc::new(frozen(164, 163))));
    world.bank(Commitment::Processed, 164, |_| {});
    let told: Vec<_> = world
        .event(ChainEvent::Moved)
        .into_iter()
        .map(|(_, id, result)| (id, result["value"]["logs"][0].clone()))
        .collect();
    assert_eq!(
        told,
        [
            (all, json!("log 1")),
            (votes, json!("log 1")),
            (votes, json!("log 2")),
            (mentions, json!("log 2"))
        ]
    );
    assert!(world.moved().is_empty());
    assert_eq!(
        world.call("logsSubscribe", json!([{ "mentions": [] }]))["error"]["code"],
        json!(-32602)
    );
}

#[test]
fn logs_have_the_slot_of_their_own_block_when_a_descendant_confirms_it() {
    let mut world = World::new();
    world.subscribe("logsSubscribe", json!(["all", { "commitment": "confirmed" }]));
    for slot in [164, 165] {
        world.event(ChainEvent::Frozen(Arc::new(frozen(slot, slot - 1))));
    }
    world.bank(Commitment::Confirmed, 165, |_| {});
    let sent = world.event(ChainEvent::Moved);
    let slots: Vec<_> = sent
        .iter()
        .map(|(_, _, result)| result["context"]["slot"].clone())
        .collect();
    assert_eq!(slots, [164, 165]);
}

#[test]
fn a_ping_is_ignored_and_what_is_unknown_is_refused() {
    let mut world = World::new();
    assert!(world.say(r#"{"jsonrpc":"2.0","method":"ping"}"#).is_empty());
    assert!(world.say(r#"{"method":"ping","params":null}"#).is_empty());
    for method in ["getSlot", "Subscribe"] {
        assert_eq!(
            world.call(method, json!([]))["error"],
            json!({ "code": -32601, "message": "Method not found" })
        );
    }
    assert_eq!(
        world.call("slotUnsubscribe", json!([99]))["error"],
        json!({ "code": -32602, "message": "Invalid subscription id." })
    );
    assert_eq!(
        world.call("accountSubscribe", json!(["x"]))["error"]["code"],
        json!(-32602)
    );
}

#[test]
fn all_connections_together_have_a_limit_and_what_closes_makes_room() {
    let mut world = World::with(SubscriptionLimits {
        connections: 2,
        total: 3,
    });
    world.give(SubscriptionInput::Opened(2));
    assert_eq!(world.give(SubscriptionInput::Opened(3)), [(3, json!("close"))]);
    let text = json!({ "jsonrpc": "2.0", "id": 1, "method": "rootSubscribe" }).to_string();
    for _ in 0..2 {
        world.give(SubscriptionInput::Text {
            connection: 2,
            text: text.clone(),
        });
    }
    let last = world.subscribe("slotSubscribe", json!([]));
    let refused =
        json!({ "code": -32603, "message": "Internal Error: Subscription refused. Node subscription limit reached" });
    assert_eq!(world.call("slotSubscribe", json!([]))["error"], refused);
    world.call("slotUnsubscribe", json!([last]));
    world.subscribe("slotSubscribe", json!([]));
    assert_eq!(world.machine.metrics().refused_subscriptions, 1);
    world.give(SubscriptionInput::Closed(2));
    assert_eq!(world.machine.metrics().subscriptions, 1);
    world.subscribe("slotSubscribe", json!([]));
    assert!(
        world.event(ChainEvent::Rooted(Slot::new(1))).is_empty(),
        "a closed connection hears nothing"
    );
}

#[test]
fn a_subscription_belongs_to_its_connection_and_its_kind() {
    let mut world = World::new();
    let id = world.subscribe("slotSubscribe", json!([]));
    world.give(SubscriptionInput::Opened(2));
    let text = json!({ "jsonrpc": "2.0", "id": 1, "method": "slotUnsubscribe", "params": [id] }).to_string();
    let sent = world.give(SubscriptionInput::Text { connection: 2, text });
    assert_eq!(sent[0].1["error"]["code"], json!(-32602));
    assert_eq!(
        world.call("rootUnsubscribe", json!([id]))["error"]["code"],
        json!(-32602)
    );
    assert_eq!(world.call("slotUnsubscribe", json!([id]))["result"], json!(true));
}

/// The texts of an event, and how many other effects it had.
fn texts(effects: Vec<SubscriptionEffect>) -> (Vec<Text>, usize) {
    let all = effects.len();
    let send = |effect| {
        if let SubscriptionEffect::Send { text, .. } = effect {
            Some(text)
        } else {
            None
        }
    };
    let texts: Vec<Text> = effects.into_iter().filter_map(send).collect();
    let others = all - texts.len();
    (texts, others)
}

fn grow(bank: &mut FakeBank, byte: u8) {
    bank.accounts
        .insert(key(2), account(7, vec![byte; 10 * 1024 * 1024], key(9)));
}

#[test]
fn a_hundred_subscribers_share_the_text_of_a_large_account() {
    let mut world = World::new();
    let config = json!({ "encoding": "base64", "commitment": "confirmed" });
    for _ in 0..100 {
        world.subscribe("accountSubscribe", json!([key(2).to_string(), config]));
    }
    world.bank(Commitment::Confirmed, 164, |bank| grow(bank, 1));
    let (texts, others) = texts(world.effects(SubscriptionInput::Event(ChainEvent::Moved)));
    assert_eq!((texts.len(), others), (100, 0));
    assert!(texts.iter().all(|text| text.len() > 13 << 20));
    assert!(
        world.budget.taken() < 15 << 20,
        "{} bytes for all of them",
        world.budget.taken()
    );
    let last: Value = serde_json::from_slice(&texts[99].to_vec()).expect("JSON");
    assert_eq!(last["params"]["result"]["value"]["space"], json!(10 * 1024 * 1024));
    drop(texts);
    assert_eq!(world.budget.taken(), 0);
}

#[test]
fn an_account_that_there_is_no_memory_for_is_told_later_and_the_slowest_is_named() {
    let mut world = World::new();
    let config = json!({ "encoding": "base64", "commitment": "confirmed" });
    world.subscribe("accountSubscribe", json!([key(2).to_string(), config]));
    let mut unread = Vec::new();
    let moved = || SubscriptionInput::Event(ChainEvent::Moved);
    let full = (164..).find(|slot| {
        world.event(ChainEvent::Frozen(Arc::new(frozen(*slot, slot - 1))));
        world.bank(Commitment::Confirmed, *slot, |bank| grow(bank, *slot as u8));
        let effects = world.effects(moved());
        let full = matches!(effects[..], [SubscriptionEffect::Full]);
        unread.push(effects);
        full
    });
    assert!(full.is_some_and(|slot| slot > 166), "several fit before");
    assert!(world.budget.taken() < BUDGET_BYTES);
    assert_eq!(world.machine.metrics().refused_notifications, 1);
    drop(unread);
    let (texts, others) = texts(world.effects(moved()));
    assert_eq!(
        (texts.len(), others),
        (1, 0),
        "the newest state comes, although nothing changed since"
    );
}

#[test]
fn whoever_cannot_be_told_all_logs_is_closed() {
    let mut world = World::new();
    world.subscribe("logsSubscribe", json!(["all", { "commitment": "processed" }]));
    let mut block = frozen(164, 163);
    block.transactions[0].meta.logs = Some(vec!["x".repeat(BUDGET_BYTES)]);
    world.event(ChainEvent::Frozen(Arc::new(block)));
    world.bank(Commitment::Processed, 164, |_| {});
    assert_eq!(
        world.give(SubscriptionInput::Event(ChainEvent::Moved)),
        [(1, json!("close")), (0, json!("full"))]
    );
}

#[test]
fn every_block_is_told_in_its_own_slot_with_the_transactions_that_were_asked_for() {
    let mut world = World::new();
    let options = json!({ "commitment": "confirmed", "transactionDetails": "signatures" });
    let mentions = |n| json!({ "mentionsAccountOrProgram": key(n).to_string() });
    let [all, some, _none] = [json!("all"), mentions(9), mentions(77)]
        .map(|filter| world.subscribe("blockSubscribe", json!([filter, options])));
    for slot in [200, 201] {
        assert!(
            world
                .event(ChainEvent::Frozen(Arc::new(frozen(slot, slot - 1))))
                .is_empty()
        );
    }
    world.bank(Commitment::Confirmed, 201, |_| {});
    let heard = world.event(ChainEvent::Moved).into_iter().map(|(_, id, result)| {
        assert_eq!(result["context"]["slot"], result["value"]["slot"]);
        let signatures = result["value"]["block"]["signatures"].as_array().expect("a list").len();
        (id, result["value"]["slot"].as_u64().expect("a slot"), signatures)
    });
    assert_eq!(
        heard.collect::<Vec<_>>(),
        [(all, 200, 2), (all, 201, 2), (some, 200, 1), (some, 201, 1)]
    );
    assert!(world.moved().is_empty());
}

#[test]
fn a_block_with_a_version_that_the_subscriber_does_not_know_is_told_as_an_error() {
    let mut world = World::new();
    world.subscribe("blockSubscribe", json!(["all"]));
    world.subscribe(
        "blockSubscribe",
        json!(["all", { "maxSupportedTransactionVersion": 0 }]),
    );
    let mut block = frozen(200, 199);
    block.transactions[0].transaction.message = VersionedMessage::V0(solana_message::v0::Message::default());
    world.event(ChainEvent::Frozen(Arc::new(block)));
    world.bank(Commitment::Finalized, 200, |_| {});
    let [old, new] = &world.moved()[..] else {
        panic!("one for each")
    };
    assert_eq!(
        *old,
        json!({ "slot": 200, "block": null, "err": { "UnsupportedTransactionVersion": 0 } })
    );
    assert_eq!(
        (&new["err"], &new["block"]["transactions"][0]["transaction"][1]),
        (&Value::Null, &json!("base64"))
    );
}

#[test]
fn an_earlier_block_that_the_ledger_lacks_is_told_as_an_error_and_not_as_empty() {
    // The ledger has another version of slot 158, and nothing of slot 200.
    for slot in [158, 200] {
        let mut world = World::new();
        world.event(ChainEvent::Frozen(Arc::new(frozen(slot, slot - 1))));
        world.subscribe("blockSubscribe", json!(["all"]));
        world.bank(Commitment::Finalized, slot, |_| {});
        assert_eq!(
            world.moved(),
            [json!({ "slot": slot, "block": null, "err": "BlockStoreError" })]
        );
    }
}

#[test]
fn a_block_that_was_executed_before_anybody_subscribed_is_told_from_the_ledger() {
    let mut world = World::new();
    let mut block = frozen(158, 157);
    block.meta = world.fake.blocks[&block.slot].1.meta.clone();
    world.event(ChainEvent::Frozen(Arc::new(block)));
    world.subscribe("logsSubscribe", json!(["all"]));
    world.bank(Commitment::Finalized, 158, |_| {});
    let stored = world.fake.blocks[&Slot::new(158)].1.transactions[0]
        .signature()
        .to_string();
    assert_eq!(
        world
            .moved()
            .iter()
            .map(|logs| logs["signature"].clone())
            .collect::<Vec<_>>(),
        [stored]
    );
}
