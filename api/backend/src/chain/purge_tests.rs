//! JSON-RPC responses are whole or "cleaned up", wherever a purge or an index merge overtakes them.

use crate::{
    NodeChain, NodeHandle,
    handles::{lanes::Lanes, shell::Shell},
};
use serde_json::{Value, json};
use solana_signer::Signer as _;
use std::{sync::Arc, time::Duration};
use sundog_ledger::{InterruptedStore, Ledger, put_available_from};
use sundog_net::faults::Faults;
use sundog_os::clock::Clock;
use sundog_rpc::{
    Purse, Rpc,
    budget::{BUDGET_BYTES, Budget},
};
use sundog_runtime::{Rules, chain::Chain};
use sundog_sim::{World, WorldConfig};
use sundog_types::{Hash, Pubkey, Signature, Slot, payments, store::Batch};

const TIMEOUT: Duration = Duration::from_secs(60);
const PAYEE: Pubkey = Pubkey::new_from_array([9; 32]);
const EPOCH_SLOTS: u64 = 32;
const CLEANED_UP: i64 = -32_001;

/// A stopped node with payments on both sides of the start of epoch 1.
struct Node {
    shell: Shell,
    store: Arc<InterruptedStore>,
    ledger: Ledger,
    vote_account: Pubkey,
    /// The last of them is in the first block that the purge keeps.
    payments: Vec<(Slot, Signature)>,
}

impl Node {
    fn new() -> Self {
        let mut world = World::new(WorldConfig {
            stakes: vec![1_000],
            slots_per_epoch: EPOCH_SLOTS,
            ..WorldConfig::default()
        });
        let view = |world: &World| Arc::clone(world.hosts[0].observed.view.as_ref().expect("a view"));
        let faucet = World::faucet(world.config.seed);

        let mut payments = Vec::new();
        for slot in [28, 30, 33, 36] {
            assert!(world.run_until(TIMEOUT, |world| view(world).processed.slot().get() >= slot));
            let transfer = payments::transfer(&faucet, &PAYEE, 1_000_000_000, view(&world).confirmed.last_blockhash());
            let signature = transfer.signatures[0];
            world.submit(0, vec![bincode::serialize(&transfer).expect("it encodes").into()]);
            let landed = |world: &World| view(world).processed.signature_status(&signature);
            assert!(world.run_until(TIMEOUT, |world| landed(world).is_some()));
            payments.push((Slot::new(landed(&world).expect("it has landed").0), signature));
        }
        let stored_root = |world: &World| {
            Ledger::new(Arc::clone(&world.hosts[0].store) as _)
                .root()
                .expect("memory")
        };
        assert!(world.run_until(TIMEOUT, |world| stored_root(world) > Some(payments[3].0)));

        let shell = Shell::new(Clock::start(), Lanes::new().0, Faults::off());
        shell.view.store(Some(view(&world)));
        let store = InterruptedStore::new(Arc::clone(&world.hosts[0].store));
        Self {
            shell,
            ledger: Ledger::new(Arc::clone(&store) as _),
            store,
            vote_account: world.hosts[0].vote.pubkey(),
            payments,
        }
    }

    /// The result, or the error's code. Each call has cold caches, so that filling them is overtaken too.
    fn call(&self, method: &str, params: &Value) -> Result<Value, i64> {
        let facts = Chain {
            genesis: Hash::default(),
            shred_version: 1,
            rules: Rules::V4_4,
            restarting: false,
        };
        let node = NodeHandle::new(&self.shell, Arc::default());
        let chain = NodeChain::open(node, facts, Pubkey::default(), self.ledger.clone(), None);

        let body = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).to_string();
        let reply = Rpc::new().call(&chain, body.as_bytes(), &Purse::new(&Budget::new(BUDGET_BYTES)));
        let mut reply: Value = serde_json::from_slice(&reply.body.to_vec()).expect("JSON");
        reply["error"]["code"].as_i64().map_or(Ok(reply["result"].take()), Err)
    }

    /// Calls that need something which the purge removes, and whether they may fail as "cleaned up".
    fn calls(&self) -> Vec<(&'static str, Value, bool)> {
        let [oldest, purged, kept] = [0, 2, 3].map(|number| self.payments[number].1.to_string());
        let slot = self.payments[2].0;
        let payee = PAYEE.to_string();
        vec![
            ("getFirstAvailableBlock", json!([]), false),
            ("minimumLedgerSlot", json!([]), false),
            ("getBlocks", json!([30, 45]), false),
            ("getBlocksWithLimit", json!([30, 5]), false),
            ("getSignaturesForAddress", json!([payee]), false),
            ("getSignaturesForAddress", json!([payee, {"until": oldest}]), true),
            ("getSignaturesForAddress", json!([payee, {"before": purged}]), true),
            ("getSignaturesForAddress", json!([payee, {"before": kept}]), false),
            ("getBlock", json!([slot]), true),
            (
                "getBlock",
                json!([EPOCH_SLOTS, {"transactionDetails": "signatures"}]),
                true,
            ),
            ("getBlockTime", json!([slot]), true),
            ("getTransaction", json!([purged]), true),
            (
                "getInflationReward",
                json!([[self.vote_account.to_string()], {"epoch": 0}]),
                true,
            ),
            ("sundog_getHeaders", json!([slot, self.payments[3].0]), true),
            ("sundog_getInclusion", json!([purged]), true),
        ]
    }
}

#[test]
fn a_response_that_a_purge_or_a_merge_overtakes_is_whole_or_cleaned_up() {
    let node = Node::new();
    let mut mark = Batch::default();
    put_available_from(&mut mark, node.payments[3].0);
    let purge = node.store.plan(mark, || node.ledger.purge(80).expect("memory"));
    let merge = || node.ledger.merge_indexes(12).expect("memory");
    let merges = node.store.plan(merge(), merge);
    assert!(purge.len() > 4 && merges.len() > 2);

    for (method, params, may_fail) in node.calls() {
        let call = || node.call(method, &params);
        let before = call();
        let after = node.store.read_after(&purge, call);
        assert!(before.is_ok() && before != after, "{method}{params}: {before:?}");

        for done in 1..purge.len() {
            assert_eq!(
                node.store.read_after(&purge[..done], call),
                after,
                "{method}{params} after step {done}"
            );
        }
        for response in node.store.read_during(&purge, call) {
            let is_whole = response == before || response == after;
            assert!(
                is_whole || (may_fail && response == Err(CLEANED_UP)),
                "{method}{params}: {response:?}"
            );
        }
        for response in node.store.read_during(&merges, call) {
            assert_eq!(response, before, "{method}{params} during a merge");
        }
    }
}
