//! `--fork`, against a second localnet and against a mock on loopback.

use crate::support::{
    Localnet,
    fork_source::{mock_source, owned_by_program},
    rpc::{SOL, account, address, call, faucet, post, program_error, signed, url},
    start, until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use solana_message::{AddressLookupTableAccount, VersionedMessage, v0};
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use solana_transaction::versioned::VersionedTransaction;
use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, Mutex, mpsc},
    time::Duration,
};
use sundog_cheats::to_hex;
use sundog_client::Client;
use sundog_tests::programs::sbpf_v3;
use sundog_types::{Pubkey, transaction::encode_transaction};

/// An active lookup table with one address, last extended in a slot that the fork has not reached.
fn table(entry: &Pubkey) -> String {
    let mut data = bincode::serialize(&(1_u32, u64::MAX, 30_u64)).expect("numbers");
    data.resize(56, 0);
    to_hex([&data[..], entry.as_ref()].concat())
}

/// A localnet to fork from, with a wallet, a payee, a lookup table that names the payee, and a program that fails with
/// error 9.
struct Source {
    localnet: Localnet,
    wallet: Keypair,
    payee: Pubkey,
    lookup: Pubkey,
}

impl Source {
    fn start(directory: &Path) -> Self {
        let source = start(&directory.join("source"), &["--cheatcodes", "--validators", "1"]);
        let wallet = Keypair::new();
        let [payee, lookup] = [3, 4].map(|number| Pubkey::new_from_array([number; 32]));
        let owner = "AddressLookupTab1e1111111111111111111111111";

        std::thread::scope(|scope| {
            let source_url = format!("http://{}", source.bound(0).rpc);
            for (method, params) in [
                (
                    "setAccount",
                    json!([wallet.pubkey().to_string(), {"lamports": 3 * SOL}]),
                ),
                ("setAccount", json!([payee.to_string(), {"lamports": 5 * SOL}])),
                (
                    "setAccount",
                    json!([lookup.to_string(), {"lamports": SOL, "owner": owner, "data": table(&payee)}]),
                ),
                (
                    "writeProgram",
                    json!([address(2), to_hex(sbpf_v3(9)) + &"00".repeat(20_000), 0]),
                ),
            ] {
                let client = Client::with_timeout(&source_url, Duration::from_secs(300));
                scope.spawn(move || client.call(&format!("surfnet_{method}"), &params).expect("a cheat"));
            }
        });
        Self {
            localnet: source,
            wallet,
            payee,
            lookup,
        }
    }

    fn url(&self) -> String {
        url(&self.localnet, 0)
    }

    /// Sends all that the wallet has to the payee, which only the table names, and waits until it lands.
    fn empty_wallet_on(&self, fork: &Localnet) {
        let Self {
            wallet, payee, lookup, ..
        } = self;
        let latest = call(fork, 0, "getLatestBlockhash", json!([{"commitment": "confirmed"}])).expect("a blockhash");
        let blockhash = latest["value"]["blockhash"]
            .as_str()
            .expect("a hash")
            .parse()
            .expect("base58");
        let tables = [AddressLookupTableAccount {
            key: *lookup,
            addresses: vec![*payee],
        }];
        let everything = [transfer(&wallet.pubkey(), payee, 3 * SOL - 5_000)];
        let message = v0::Message::try_compile(&wallet.pubkey(), &everything, &tables, blockhash).expect("a message");
        let transaction = VersionedTransaction::try_new(VersionedMessage::V0(message), &[wallet]).expect("signed");

        let config = json!({"encoding": "base64", "preflightCommitment": "confirmed"});
        call(
            fork,
            0,
            "sendTransaction",
            json!([BASE64_STANDARD.encode(encode_transaction(&transaction)), config]),
        )
        .expect("it is sent");
        until("the payment lands", || {
            confirmed_lamports(fork, *payee) == Some(8 * SOL - 5_000)
        });
    }
}

fn start_fork(directory: &Path, source_url: &str) -> Localnet {
    start(
        &directory.join("fork"),
        &["--fork", source_url, "--validators", "2", "--reset"],
    )
}

fn confirmed_lamports(fork: &Localnet, address: Pubkey) -> Option<u64> {
    account(fork, 1, &address.to_string(), "confirmed")["lamports"].as_u64()
}

#[test]
fn a_fork_imports_a_program_when_it_is_called() {
    let directory = tempfile::tempdir().expect("a directory");
    let source = Source::start(directory.path());
    let fork = start_fork(directory.path(), &source.url());

    assert_eq!(
        program_error(&fork, 1, &address(2)),
        json!({"InstructionError": [0, {"Custom": 9}]})
    );
}

#[test]
fn a_fork_imports_a_lookup_table_and_keeps_an_account_closed_until_its_reset() {
    let directory = tempfile::tempdir().expect("a directory");
    let source = Source::start(directory.path());
    let fork = start_fork(directory.path(), &source.url());
    let wallet = source.wallet.pubkey();

    source.empty_wallet_on(&fork);
    assert_eq!(confirmed_lamports(&fork, wallet), None, "a closed account stays closed");

    call(&fork, 1, "surfnet_resetAccount", json!([wallet.to_string()])).expect("a reset");
    assert_eq!(confirmed_lamports(&fork, wallet), Some(3 * SOL));
}

#[test]
fn a_fork_runs_offline_from_its_cache_without_its_earlier_changes() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut source = Source::start(directory.path());
    let source_url = source.url();
    let mut fork = start_fork(directory.path(), &source_url);
    source.empty_wallet_on(&fork);
    fork.down();
    source.localnet.down();

    let offline = start_fork(directory.path(), &source_url);
    assert_eq!(
        account(&offline, 0, &source.payee.to_string(), "finalized")["lamports"],
        5 * SOL
    );
    call(&offline, 0, "requestAirdrop", json!([address(77), SOL])).expect("a new keypair needs no source");
}

/// The lamports of a mock source's accounts, by address.
type Balances = Arc<Mutex<BTreeMap<String, u64>>>;

/// Starts a fork of a mock source, in which program 9 owns the accounts 1 to 3, with 1 SOL each.
fn fork_of_three_accounts(directory: &Path) -> (Localnet, Balances) {
    let accounts = Arc::new(Mutex::new(BTreeMap::from(
        [1, 2, 3].map(|number| (address(number), SOL)),
    )));
    let served = Arc::clone(&accounts);
    let url = mock_source(move |method, first| {
        let served = served.lock().expect("a map");
        if method == "getProgramAccounts" {
            let row = |(key, lamports): (&String, &u64)| json!({"pubkey": key, "account": owned_by_program(*lamports)});
            return Some(served.iter().map(row).collect());
        }
        let find = |key: &Value| served.get(key.as_str()?).copied().map(owned_by_program);
        Some(json!({"value": Vec::from_iter(first.as_array()?.iter().map(find))}))
    });
    (
        start(directory, &["--fork", &url, "--instant", "--validators", "2"]),
        accounts,
    )
}

/// Gives account 2 five SOL, takes account 3 offline, and returns the balances that a scan of their program finds.
fn change_and_scan(fork: &Localnet) -> Vec<Value> {
    let ask = |node, method, params| call(fork, node, method, params).expect(method);
    ask(0, "surfnet_setAccount", json!([address(2), {"lamports": 5 * SOL}]));
    ask(0, "surfnet_offlineAccount", json!([address(3)]));

    let scanned = ask(1, "getProgramAccounts", json!([address(9)]));
    scanned
        .as_array()
        .expect("a list")
        .iter()
        .map(|row| row["account"]["lamports"].clone())
        .collect()
}

#[test]
fn a_fork_continues_in_the_epoch_of_its_source() {
    let directory = tempfile::tempdir().expect("a directory");
    let (fork, _) = fork_of_three_accounts(directory.path());

    assert_eq!(
        call(&fork, 0, "getEpochInfo", json!([])).expect("a response")["epoch"],
        925
    );
}

#[test]
fn a_fork_fetches_nothing_for_a_foreign_web_page() {
    let directory = tempfile::tempdir().expect("a directory");
    let (fork, _) = fork_of_three_accounts(directory.path());

    let foreign = post(&fork, Some("https://example.com"), "getBalance", json!([address(1)]));
    assert!(
        foreign["error"]["message"]
            .as_str()
            .is_some_and(|message| message.contains("Origin")),
        "{foreign}"
    );
}

#[test]
fn a_scan_merges_the_sources_accounts_with_local_changes() {
    let directory = tempfile::tempdir().expect("a directory");
    let (fork, _) = fork_of_three_accounts(directory.path());

    assert_eq!(change_and_scan(&fork), [SOL, 5 * SOL]);
}

#[test]
fn a_fork_follows_its_source_only_in_streamed_or_reset_accounts() {
    let directory = tempfile::tempdir().expect("a directory");
    let (fork, accounts) = fork_of_three_accounts(directory.path());
    let ask = |node, method, params| call(&fork, node, method, params).expect(method);
    change_and_scan(&fork);

    accounts
        .lock()
        .expect("a map")
        .values_mut()
        .for_each(|lamports| *lamports = 2 * SOL);
    let lamports = |number| account(&fork, 0, &address(number), "finalized")["lamports"].as_u64();
    assert_eq!(lamports(1), Some(SOL));

    ask(0, "surfnet_streamAccounts", json!([[{"pubkey": address(1)}]]));
    ask(0, "surfnet_resetAccount", json!([address(3)]));
    assert_eq!([1, 2, 3].map(lamports), [2 * SOL, 5 * SOL, 2 * SOL].map(Some));
    let streamed = json!({"accounts": [{"pubkey": address(1), "includeOwnedAccounts": false}]});
    assert_eq!(ask(0, "surfnet_getStreamedAccounts", json!([]))["value"], streamed);
}

/// A mock source that has account 1, lacks account 2, refuses to serve account 3, and hangs on account 4.
struct RecordingSource {
    url: String,
    requests: Arc<Mutex<Vec<String>>>,
    /// Dropping this ends the hang with a failure.
    release: mpsc::SyncSender<()>,
}

impl RecordingSource {
    fn start() -> Self {
        let requests = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&requests);
        let (release, released) = mpsc::sync_channel::<()>(0);
        let url = mock_source(move |_, first| {
            let addresses: Vec<String> = serde_json::from_value(first.clone()).ok()?;
            seen.lock().expect("a list").extend(addresses.clone());
            let value: Vec<_> = addresses
                .iter()
                .map(|asked| (*asked == address(1)).then(|| owned_by_program(SOL)))
                .collect();
            let fails = addresses == [address(3)] || (addresses == [address(4)] && released.recv().is_err());
            (!fails).then(|| json!({ "value": value }))
        });
        Self { url, requests, release }
    }

    fn requests_for(&self, number: u8) -> usize {
        self.requests
            .lock()
            .expect("a list")
            .iter()
            .filter(|asked| **asked == address(number))
            .count()
    }
}

/// Asserts that the source's API key is in no file name and not in the log.
#[track_caller]
fn assert_key_is_hidden(localnet: &Localnet, directory: &Path) {
    let names = std::fs::read_dir(directory)
        .expect("a directory")
        .map(|entry| entry.expect("an entry").file_name());
    assert!(!format!("{:?}{:?}", names.collect::<Vec<_>>(), localnet.log(0)).contains("SECRETKEY"));
}

#[test]
fn a_source_is_asked_once_for_each_account_by_all_nodes_together() {
    let source = RecordingSource::start();
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--fork", &source.url]);

    for node in 0..3 {
        assert_eq!(account(&localnet, node, &address(1), "confirmed")["lamports"], SOL);
        assert_eq!(account(&localnet, node, &address(2), "confirmed"), Value::Null);
    }
    assert_eq!([source.requests_for(1), source.requests_for(2)], [1, 1]);
}

#[test]
fn a_refusal_of_the_source_is_reported_without_its_api_key() {
    let source = RecordingSource::start();
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--fork", &source.url]);

    let refused = call(&localnet, 0, "getBalance", json!([address(3)])).expect_err("the source refuses");
    assert!(refused.contains("401") && !refused.contains("SECRETKEY"), "{refused}");
    assert_key_is_hidden(&localnet, directory.path());
}

#[test]
fn a_hanging_source_fails_only_the_requests_that_need_it() {
    let source = RecordingSource::start();
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--fork", &source.url]);
    // The payee is fetched now, so that the payment needs nothing from the source.
    for node in 0..3 {
        account(&localnet, node, &address(2), "confirmed");
    }

    let rpc = format!("http://{}", localnet.bound(0).rpc);
    let read = move || Client::with_timeout(&rpc, Duration::from_secs(300)).call("getBalance", &json!([address(4)]));
    let hanging = [read.clone(), read.clone(), read].map(std::thread::spawn);
    until("the source hangs", || source.requests_for(4) > 0);

    let payer = faucet(&localnet);
    let (params, signature) = signed(
        &localnet,
        0,
        &payer,
        &[transfer(&payer.pubkey(), &address(2).parse().expect("base58"), SOL)],
        false,
    );
    call(&localnet, 0, "sendTransaction", params).expect("it needs nothing from the source");
    let status =
        || call(&localnet, 0, "getSignatureStatuses", json!([[signature]])).expect("a status")["value"][0].take();
    until("it is finalized", || status()["confirmationStatus"] == "finalized");

    drop(source.release);
    assert!(hanging.into_iter().all(|read| read.join().expect("no panic").is_err()));
    assert_key_is_hidden(&localnet, directory.path());
}
