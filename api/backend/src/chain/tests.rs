//! The real RPC methods, the explorer and exports on a view that the root has left behind.

use super::NodeChain;
use crate::{
    explorer::Explorer,
    handles::{lanes::Lanes, shell::Shell},
    node::NodeHandle,
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_ledger::Ledger;
use sundog_net::faults::Faults;
use sundog_os::clock::Clock;
use sundog_reports::{
    queries::{Gathered, Question, Unanswered},
    telemetry::Batch,
};
use sundog_rpc::{Budget, Expired, Origin, Purse, Rpc, budget::BUDGET_BYTES};
use sundog_runtime::{Bank, UNDO_BYTES_MAX, bank::memory, chain::Chain};
use sundog_server::dashboard::Site;
use sundog_sim::{World, WorldConfig};
use sundog_types::{Hash, LAMPORTS_PER_SOL, Pubkey, payments, transaction::encode_transaction};

const PAYEE: Pubkey = Pubkey::new_from_array([9; 32]);

/// A dashboard of a node that has recorded nothing.
struct Blank;

impl Site for Blank {
    fn notes(&self, _: u64) -> Batch {
        Batch::default()
    }

    fn ask(&self, _: Question) -> Result<Gathered, Unanswered> {
        Ok(Gathered::default())
    }
}

fn make_root(mut bank: Bank) -> Arc<Bank> {
    let blockhash = bank.parent_hash();
    while !bank.is_complete() {
        bank.register_tick(&blockhash);
    }
    bank.freeze();
    bank.squash();
    Arc::new(bank)
}

fn child(parent: &Arc<Bank>) -> Bank {
    Bank::child(parent, parent.slot().next(), parent.leader())
}

fn undo_bytes(bank: &Bank) -> u64 {
    let owners = memory::by_every_owner(bank);
    owners
        .iter()
        .find(|(owner, _)| *owner == "undo_log")
        .expect("it is listed")
        .1
}

#[test]
fn an_old_view_gives_the_same_responses_until_the_undo_log_is_full_and_then_an_error() {
    let mut config = WorldConfig::default();
    config.setup.cheatcodes = true;
    let faucet = World::faucet(config.seed);
    let world = World::new(config);
    let host = &world.hosts[0];
    let view = host.observed.view.clone().expect("a view");
    let old = Arc::clone(&view.finalized);
    let shell = Shell::new(Clock::start(), Lanes::new().0, Faults::off());
    shell.view.store(Some(view));
    let facts = Chain {
        genesis: Hash::default(),
        shred_version: 1,
        rules: old.rules(),
        restarting: false,
    };
    let ledger = Ledger::new(Arc::clone(old.rooted_accounts().store()));
    let chain = NodeChain::open(
        NodeHandle::new(&shell, Arc::default()),
        facts,
        host.identity.pubkey(),
        ledger,
        Some(faucet),
    );
    let explorer = Explorer::new(Arc::new(Blank), Arc::new(chain.clone()));

    let transfer = payments::transfer(&host.identity, &PAYEE, LAMPORTS_PER_SOL, old.last_blockhash());
    let payee = PAYEE.to_string();
    let calls = [
        ("getBalance", json!([payee])),
        ("getAccountInfo", json!([payee])),
        ("getMultipleAccounts", json!([[payee]])),
        ("getProgramAccounts", json!([Pubkey::default().to_string()])),
        ("getLargestAccounts", json!([])),
        ("getSupply", json!([])),
        ("getBlockProduction", json!([])),
        ("surfnet_exportSnapshot", json!([])),
        (
            "simulateTransaction",
            json!([STANDARD.encode(encode_transaction(&transfer)), { "encoding": "base64" }]),
        ),
    ];
    let purse = Purse::new(&Budget::new(BUDGET_BYTES));
    let respond = |(method, params): &(&str, Value)| -> Value {
        let body = json!({ "jsonrpc": "2.0", "id": 1, "method": method, "params": params }).to_string();
        let reply = Rpc::new().call(&chain, body.as_bytes(), &purse);
        serde_json::from_slice(&reply.body.to_vec()).expect("JSON")
    };
    for response in calls.each_ref().map(respond) {
        assert!(response.get("result").is_some(), "{response}");
    }

    let pages = [format!("account/{payee}"), format!("holdings/{}", Pubkey::default())];
    let explore = |page: &String| explorer.explore(&page.parse().expect("a page"));
    let export = || {
        let mut file = Vec::new();
        let export = Rpc::new().export(&chain, Origin::Local, "").expect("it has cheatcodes");
        export.write(&mut file).map(|()| file)
    };
    let read_all = || {
        let pages = pages
            .each_ref()
            .map(|page| explore(page).unwrap().answers.remove(0).facts);
        (calls.each_ref().map(respond), pages, export().unwrap())
    };
    let before = read_all();

    let mut paid = child(&old);
    paid.commit(paid.execute(&[transfer]));
    let mut root = make_root(paid);
    assert_eq!(root.balance(&PAYEE), LAMPORTS_PER_SOL);
    assert_eq!(read_all(), before);

    // A block takes less than a mebibyte.
    while undo_bytes(&root) < (UNDO_BYTES_MAX - (1 << 20)) as u64 {
        root = (0..2).fold(root, |parent, _| make_root(child(&parent)));
    }
    assert_eq!(read_all(), before);

    for _ in 0..8 {
        root = make_root(child(&root));
        assert!(undo_bytes(&root) <= UNDO_BYTES_MAX as u64);
    }
    for call in &calls {
        assert_eq!(respond(call)["error"]["code"], -32_012, "{}", call.0);
    }
    for page in &pages {
        assert!(
            explore(page).unwrap_err().0[0].why.contains("no longer keeps"),
            "{page}"
        );
    }
    assert!(export().unwrap_err().downcast::<Expired>().is_ok());
}
