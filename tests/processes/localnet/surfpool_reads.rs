//! What tests written for Surfpool expect of `--cheatcodes --instant`: the latest state, and one clock.

use crate::support::{
    Localnet,
    fork_source::{mock_source, owned_by_program},
    joining::roots,
    rpc::{SOL, address, assert_agreement, faucet, url},
    run, until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use rand::{RngCore as _, SeedableRng as _};
use serde_json::{Value, json};
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use std::{net::TcpStream, path::Path, time::Duration};
use sundog_cheats::to_hex;
use sundog_client::Client;
use sundog_types::{Pubkey, Signature, payments, transaction::encode_transaction};
use tokio_tungstenite::tungstenite::{self, WebSocket, stream::MaybeTlsStream};

const CLOCK: &str = "SysvarC1ock11111111111111111111111111111111";
const SLOT_HASHES: &str = "SysvarS1otHashes111111111111111111111111111";

/// A node as an app calls it, with default commitments unless a test names one.
struct App(Client);

impl App {
    fn of(localnet: &Localnet, node: usize) -> Self {
        Self(Client::with_timeout(&url(localnet, node), Duration::from_secs(300)).as_app())
    }

    fn attempt(&self, method: &str, params: Value) -> Result<Value, String> {
        self.0.call(method, &params).map_err(|why| why.to_string())
    }

    #[track_caller]
    fn call(&self, method: &str, params: Value) -> Value {
        self.attempt(method, params).expect("a result")
    }

    fn slot(&self) -> u64 {
        self.call("getSlot", json!([])).as_u64().expect("a slot")
    }

    fn balance(&self, address: &str) -> u64 {
        self.call("getBalance", json!([address]))["value"]
            .as_u64()
            .expect("a balance")
    }

    /// A sysvar's fields, and the slot of the response's context.
    fn sysvar(&self, address: &str) -> (Value, u64) {
        let mut found = self.call("getAccountInfo", json!([address, {"encoding": "jsonParsed"}]));
        (
            found["value"]["data"]["parsed"]["info"].take(),
            found["context"]["slot"].as_u64().expect("a slot"),
        )
    }

    fn fund(&self, address: &str, lamports: u64) {
        self.call("surfnet_setAccount", json!([address, {"lamports": lamports}]));
    }

    /// Sends with a `confirmed` blockhash and the default preflight. With `skips`, the signature is left out.
    fn send(&self, payer: &Keypair, instructions: &[Instruction], skips: bool) -> Result<Value, String> {
        let latest = self.call("getLatestBlockhash", json!([{"commitment": "confirmed"}]));
        let blockhash = latest["value"]["blockhash"]
            .as_str()
            .expect("a hash")
            .parse()
            .expect("base58");
        let mut transaction = payments::signed(payer, instructions, blockhash);
        if skips {
            transaction.signatures[0] = Signature::default();
        }
        let config = json!({"encoding": "base64", "skipSigVerify": skips});
        self.attempt(
            "sendTransaction",
            json!([BASE64_STANDARD.encode(encode_transaction(&transaction)), config]),
        )
    }
}

struct Subscriber(WebSocket<MaybeTlsStream<TcpStream>>);

impl Subscriber {
    fn new(localnet: &Localnet, method: &str, params: Value) -> Self {
        let url = localnet.cluster()["nodes"][0]["websocket"]
            .as_str()
            .expect("a URL")
            .to_owned();
        let (mut socket, _) = tungstenite::connect(url).expect("a WebSocket");
        if let MaybeTlsStream::Plain(stream) = socket.get_ref() {
            stream
                .set_read_timeout(Some(Duration::from_secs(120)))
                .expect("a socket");
        }
        let request = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params});
        socket.send(request.to_string().into()).expect("it is open");
        let mut subscriber = Self(socket);
        assert!(subscriber.message()["result"].is_u64());
        subscriber
    }

    fn message(&mut self) -> Value {
        loop {
            if let tungstenite::Message::Text(text) = self.0.read().expect("a message") {
                return serde_json::from_str(&text).expect("JSON");
            }
        }
    }

    fn next(&mut self) -> Value {
        self.message()["params"]["result"].take()
    }
}

fn start(directory: &Path, flags: &[&str]) -> Localnet {
    let mut localnet = Localnet::start(directory, &[&["--cheatcodes", "--instant"], flags].concat());
    localnet.wait_for_line("--reads latest");
    localnet.wait_until_ready();
    localnet
}

fn key(number: u8) -> Pubkey {
    Pubkey::new_from_array([number; 32])
}

#[test]
fn writes_are_visible_at_once_and_finality_is_rushed_only_for_a_waiting_client() {
    let directory = tempfile::tempdir().expect("a directory");
    // No slot ends by itself, so every block is one that a call caused.
    let localnet = start(directory.path(), &["--confirm-sends", "--slot-ms", "10000"]);
    let app = App::of(&localnet, 0);
    let before = app.slot();
    app.call(
        "surfnet_setAccount",
        json!([address(1), {"data": "0102", "rentEpoch": 18_446_744_073_709_552_000_f64}]),
    );
    assert_eq!(
        app.balance(&address(1)),
        app.call("getMinimumBalanceForRentExemption", json!([2]))
    );
    app.call("requestAirdrop", json!([address(2), SOL]));
    assert_eq!(app.balance(&address(2)), SOL);
    let payer = faucet(&localnet);
    let signature = app
        .send(&payer, &[transfer(&payer.pubkey(), &key(3), SOL)], false)
        .expect("it is sent");
    assert_eq!(app.balance(&address(3)), SOL);
    let refused = app.send(&payer, &[transfer(&payer.pubkey(), &key(3), u64::MAX)], false);
    assert!(refused.is_err_and(|why| why.contains("3 log messages:") && why.contains("insufficient lamports")));
    let status = || app.call("getSignatureStatuses", json!([[signature]]))["value"][0]["confirmationStatus"].take();
    assert_eq!(status(), "confirmed");
    assert_eq!(
        app.call("getTransaction", json!([signature])).pointer("/meta/err"),
        Some(&Value::Null)
    );
    assert!(app.slot() < before + 32, "from {before} to {}", app.slot());

    for slot in app.call("getBlocks", json!([before + 1])).as_array().expect("a list") {
        app.call("getBlock", json!([slot, {"maxSupportedTransactionVersion": 0}]));
    }
    let recent_slot = app.slot().to_le_bytes();
    let table_program = solana_sdk_ids::address_lookup_table::ID;
    let (table, bump) = Pubkey::find_program_address(&[payer.pubkey().as_ref(), &recent_slot], &table_program);
    let accounts = [
        (table, false),
        (payer.pubkey(), true),
        (payer.pubkey(), true),
        (Pubkey::default(), false),
    ];
    let accounts = accounts
        .map(|(key, signs)| solana_instruction::AccountMeta::new(key, signs))
        .to_vec();
    let create = Instruction::new_with_bytes(table_program, &[&[0; 4][..], &recent_slot, &[bump]].concat(), accounts);
    let created = app
        .send(&payer, &[create], false)
        .expect("the newest slot counts as recent");

    // At the usual pace, finality would take over five minutes.
    let mut finalized = Subscriber::new(&localnet, "signatureSubscribe", json!([created]));
    assert_eq!(finalized.next()["value"], json!({"err": null}));
    let polled = app.call("requestAirdrop", json!([address(4), SOL]));
    until("polling hurries the chain", || {
        app.call("getSignatureStatuses", json!([[polled]]))["value"][0]["confirmationStatus"] == "finalized"
    });
}

#[test]
fn paced_confirmations_show_writes_at_once_and_advance_the_clock() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(
        directory.path(),
        &[
            "--confirm-sends",
            "--pace-confirmations",
            "--disable-instruction-profiling",
        ],
    );
    let app = App::of(&localnet, 0);
    let payer = faucet(&localnet);
    let mut times = Vec::new();
    for number in 1..=8 {
        let signature = app
            .send(&payer, &[transfer(&payer.pubkey(), &key(number), SOL)], false)
            .expect("it is sent");
        assert_eq!(app.balance(&address(number)), SOL);
        let params = json!([signature, {"commitment": "confirmed"}]);
        assert_eq!(
            Subscriber::new(&localnet, "signatureSubscribe", params).next()["value"],
            json!({"err": null})
        );
        times.push(
            app.call("getTransaction", json!([signature]))["blockTime"]
                .as_i64()
                .expect("a time"),
        );

        let profile = app.call("surfnet_getTransactionProfile", json!([signature]))["value"].take();
        assert_eq!(profile["transactionProfile"]["computeUnitsConsumed"], 150);
        assert!(profile["instructionProfiles"].is_null(), "{profile}");
    }
    assert!(times[7] > times[0], "{times:?}");
}

#[test]
fn a_long_transaction_has_the_profile_that_it_had_when_it_was_sent() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--confirm-sends"]);
    let app = App::of(&localnet, 0);
    let payer = faucet(&localnet);
    let memo = Pubkey::from_str_const("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr");
    let mut instructions = Vec::from_iter((1..=5).map(|number| transfer(&payer.pubkey(), &key(number), SOL)));
    instructions.insert(2, Instruction::new_with_bytes(memo, b"hello", Vec::new()));

    let latest = app.call("getLatestBlockhash", json!([{"commitment": "confirmed"}]));
    let blockhash = latest["value"]["blockhash"].as_str().unwrap().parse().unwrap();
    let wire = BASE64_STANDARD.encode(encode_transaction(&payments::signed(&payer, &instructions, blockhash)));
    let simulated = app.call("surfnet_profileTransaction", json!([wire]))["value"].take();
    let signature = app.call("sendTransaction", json!([wire, {"encoding": "base64"}]));
    app.fund(&address(1), 7 * SOL);

    let sent = app.call("surfnet_getTransactionProfile", json!([signature]))["value"].take();
    assert_eq!(sent["instructionProfiles"].as_array().map(Vec::len), Some(6), "{sent}");
    assert_eq!(sent["instructionProfiles"], simulated["instructionProfiles"]);
}

#[test]
fn time_travel_skips_slots_and_every_method_agrees_with_the_clock() {
    for protocol in [&[][..], &["--alpenglow"]] {
        let directory = tempfile::tempdir().expect("a directory");
        let localnet = start(directory.path(), &[&["--slots-per-epoch", "432000"], protocol].concat());
        let app = App::of(&localnet, 0);
        let delinquent = || app.call("getVoteAccounts", json!([]))["delinquent"].take();
        until("every validator's first vote lands", || delinquent() == json!([]));
        let mut blocks = Subscriber::new(
            &localnet,
            "blockSubscribe",
            json!(["all", {"transactionDetails": "none"}]),
        );
        for epoch in 1..=3 {
            let next = app.call("getEpochInfo", json!([]))["epoch"].as_u64().expect("an epoch") + 1;
            let reached = app.call("surfnet_timeTravel", json!([{"absoluteEpoch": next}]));
            assert_eq!(
                (&reached["epoch"], &reached["absoluteSlot"]),
                (&json!(epoch), &json!(epoch * 432_000))
            );
        }
        let target = 3 * 432_000;
        app.fund(&address(1), SOL);
        let (clock, context) = app.sysvar(CLOCK);
        assert!(
            clock["slot"] == context && clock["epoch"] == 3 && app.slot() >= context,
            "{clock} in {context}"
        );
        let (hashes, _) = app.sysvar(SLOT_HASHES);
        assert!(
            hashes
                .as_array()
                .expect("a list")
                .iter()
                .any(|entry| entry["slot"] == target),
            "{hashes}"
        );

        let block = app.call("getBlock", json!([target, {"transactionDetails": "none"}]));
        let parent = block["parentSlot"].as_u64().expect("a slot");
        assert_eq!(
            app.call("getBlocksWithLimit", json!([parent, 2])),
            json!([parent, target])
        );
        assert_eq!(app.call("getBlockTime", json!([target])), block["blockTime"]);
        assert!(
            app.attempt("getBlock", json!([target - 1]))
                .is_err_and(|why| why.contains("was skipped"))
        );
        let streamed =
            std::iter::repeat_with(|| blocks.next()).find(|each| each["value"]["slot"].as_u64() >= Some(target));
        let streamed = streamed.expect("a block");
        assert_eq!(
            (&streamed["context"]["slot"], &streamed["value"]["block"]["parentSlot"]),
            (&json!(target), &json!(parent))
        );
        assert_eq!(
            app.call("getSlotLeaders", json!([app.slot(), 8]))
                .as_array()
                .map(Vec::len),
            Some(8)
        );
        assert_eq!(delinquent(), json!([]));

        let paused = app.call("surfnet_pauseClock", json!([]))["absoluteSlot"].take();
        app.fund(&address(1), 2 * SOL);
        assert_eq!((&app.sysvar(CLOCK).0["slot"], &json!(app.slot())), (&paused, &paused));
        let clock = [paused.as_u64().expect("a slot"), 0, 3, 4, 1_700_000_000]
            .map(u64::to_le_bytes)
            .concat();
        app.call("surfnet_setAccount", json!([CLOCK, {"data": to_hex(clock)}]));
        assert_eq!(app.sysvar(CLOCK).0["unixTimestamp"], 1_700_000_000);
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn imports_impersonation_stake_and_resets_keep_bank_hashes_equal_under_faults() {
    let directory = tempfile::tempdir().expect("a directory");
    let (funded, whale) = (address(9), Keypair::new());
    // The source has moved on since the fork began.
    let source = mock_source(|method, first| {
        let find = |key: &Value| (*key == address(20)).then(|| owned_by_program(SOL));
        match method {
            "getMultipleAccounts" => Some(
                json!({"context": {"slot": 400_500_000}, "value": Vec::from_iter(first.as_array()?.iter().map(find))}),
            ),
            _ => Some(json!([])),
        }
    });
    let flags = [
        "--fast",
        "--faults",
        "--confirm-sends",
        "--limit-ledger-size",
        "--fork",
        &source,
        "--airdrop",
        &funded,
    ];
    let mut localnet = start(directory.path(), &flags);
    let app = App::of(&localnet, 0);
    let at_genesis = app.balance(&funded);
    let mut changes = Subscriber::new(&localnet, "accountSubscribe", json!([funded]));
    let impersonate = |to| {
        app.fund(&whale.pubkey().to_string(), 5 * SOL);
        app.send(&whale, &[transfer(&whale.pubkey(), &key(to), SOL)], true)
            .expect("it is sent");
        until("it lands", || app.balance(&address(to)) == SOL);
        let given = app.call("getSignatureStatuses", json!([[Signature::default().to_string()]]));
        assert_eq!(given["value"][0]["status"], json!({"Ok": null}));
    };

    localnet.ask(&["partition", "0,1", "2"]);
    assert!(app.slot() < 400_500_000 && app.balance(&address(20)) == SOL && app.slot() >= 400_500_000);
    impersonate(1);
    app.fund(&funded, 0);
    app.call("surfnet_timeTravel", json!([{"absoluteSlot": 401_000_000}]));
    localnet.ask(&["heal"]);
    localnet.ask(&["kill", "2"]);
    app.call("surfnet_resetNetwork", json!([]));
    assert_eq!([app.balance(&address(1)), app.balance(&funded)], [0, at_genesis]);
    assert_eq!(
        [changes.next(), changes.next()].map(|each| each["value"]["lamports"].as_u64()),
        [Some(0), Some(at_genesis)]
    );
    assert_eq!(
        app.call("surfnet_timeTravel", json!([{"absoluteSlot": 401_000_000}]))["absoluteSlot"],
        401_000_000
    );
    assert_eq!(app.balance(&address(20)), SOL);
    impersonate(2);
    let stakes = app.call(
        "getProgramAccounts",
        json!([solana_sdk_ids::stake::ID.to_string(), {"encoding": "base64"}]),
    );
    let mut stake = stakes[0]["account"].clone();
    stake["data"] = to_hex(
        BASE64_STANDARD
            .decode(stake["data"][0].as_str().expect("text"))
            .expect("base64"),
    )
    .into();
    app.call("surfnet_setAccount", json!([address(3), stake]));
    assert!(
        app.attempt("surfnet_setAccount", json!([stakes[0]["pubkey"], stake]))
            .is_err_and(|why| why.contains("consensus"))
    );
    localnet.ask(&["restart", "2"]);

    let after = localnet.slot(0, "confirmed");
    until("the state after the cheats is offered", || {
        roots(&localnet, 0).iter().any(|root| root.slot.get() > after)
    });
    localnet.ask(&["add"]);
    assert_agreement(&localnet, 4);
    let staked = |node| {
        let votes = App::of(&localnet, node).call("getVoteAccounts", json!([{"keepUnstakedDelinquents": true}]));
        let votes = ["current", "delinquent"]
            .into_iter()
            .flat_map(|kind| votes[kind].as_array().expect("a list"));
        votes
            .map(|vote| vote["activatedStake"].as_u64().expect("a stake"))
            .sum::<u64>()
    };
    assert_eq!([0, 3].map(staked), [2_000 * SOL; 2]);
    assert_eq!(App::of(&localnet, 3).balance(&address(2)), SOL);

    let identity = sundog_storage::files::read_keypair(&localnet.ledger(0).join("../identity.json")).expect("a key");
    let drain = app.send(&identity, &[transfer(&identity.pubkey(), &key(4), SOL)], true);
    assert!(drain.is_err_and(|why| why.contains("consensus")));
    localnet.down();
    let verified = run(&[
        "ledger".to_owned(),
        "verify".to_owned(),
        localnet.ledger(0).display().to_string(),
    ]);
    assert!(verified.status.success(), "{}{}", verified.stdout, verified.stderr);
}

#[test]
fn a_large_state_is_exported_whole() {
    let directory = tempfile::tempdir().expect("a directory");
    let [loaded, exported] = ["loaded.json", "exported.json"].map(|name| directory.path().join(name));
    let entry = json!({"lamports": SOL, "owner": address(99), "executable": false, "data": "AAAA".repeat(2 << 20)});
    let accounts: serde_json::Map<_, _> = (10..14).map(|number| (address(number), entry.clone())).collect();
    std::fs::write(&loaded, Value::Object(accounts).to_string()).expect("a file");
    let flags = [
        "--validators",
        "1",
        "--faucet-sol",
        "10",
        "--snapshot",
        loaded.to_str().expect("text"),
    ];
    let localnet = start(&directory.path().join("net"), &flags);
    let app = App::of(&localnet, 0);
    // Noise does not compress, so it is staged in more parts than are on the way at once.
    let mut noise = vec![0; 1_100_000];
    rand_chacha::ChaCha8Rng::seed_from_u64(1).fill_bytes(&mut noise);
    app.call("surfnet_setAccount", json!([address(14), {"data": to_hex(&noise)}]));

    localnet.ask(&["export-snapshot", exported.to_str().expect("text")]);
    let exported: Value = serde_json::from_slice(&std::fs::read(exported).expect("a file")).expect("JSON");
    assert!((10..14).all(|number| exported[address(number)]["data"] == entry["data"]));
    assert!(exported[address(14)]["data"] == BASE64_STANDARD.encode(&noise));
}

#[test]
fn a_cheat_that_the_faucet_cannot_pay_for_fails() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--validators", "1", "--faucet-sol", "10"]);
    let app = App::of(&localnet, 0);

    let left = app.balance(&faucet(&localnet).pubkey().to_string());
    app.call("requestAirdrop", json!([address(1), left - 5_000]));
    let refused = app.attempt("surfnet_setAccount", json!([address(2), {"lamports": SOL}]));
    assert!(refused.is_err_and(|why| why.contains("The faucet pays for cheats, and has 0 lamports")));
}

#[test]
fn a_batch_of_cheats_lands_together_and_each_call_fails_on_its_own() {
    const CALLS: u16 = 1_000;
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--validators", "1"]);
    let app = App::of(&localnet, 0);
    let wallet = |number: u16| {
        Pubkey::try_from(number.to_le_bytes().repeat(16))
            .expect("32 bytes")
            .to_string()
    };
    let cheat_transactions = || {
        let history = app.call("getSignaturesForAddress", json!([sundog_cheats::PROGRAM.to_string()]));
        history.as_array().expect("a list").len()
    };

    // The body is far beyond the limit of other methods.
    let mut calls = Vec::from_iter((1..=CALLS).map(|number| json!([wallet(number), {"lamports": SOL}])));
    assert_eq!(
        app.0.call_each("surfnet_setAccount", &calls).unwrap(),
        [true; CALLS as usize]
    );
    assert!(cheat_transactions() < 10);
    assert_eq!(app.balance(&wallet(CALLS)), SOL);

    calls = vec![
        json!([wallet(1), {"lamports": 2 * SOL}]),
        json!([faucet(&localnet).pubkey().to_string(), {"lamports": 1}]),
        json!([wallet(2), {"lamports": 3 * SOL}]),
        json!(["no address", {}]),
        json!([wallet(2), {"lamports": 4 * SOL}]),
    ];
    let succeeded = app.0.call_each("surfnet_setAccount", &calls).unwrap();
    assert_eq!(succeeded, [true, false, true, false, true]);
    assert_eq!([1, 2].map(|number| app.balance(&wallet(number))), [2 * SOL, 4 * SOL]);
}

#[test]
fn a_subscriber_hears_of_an_impersonated_transaction_under_the_signature_that_it_gave() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--validators", "1"]);
    let app = App::of(&localnet, 0);
    let payer = Keypair::new();
    app.fund(&payer.pubkey().to_string(), 5 * SOL);

    let given = Signature::default().to_string();
    let mut subscriber = Subscriber::new(
        &localnet,
        "signatureSubscribe",
        json!([given, {"commitment": "confirmed"}]),
    );
    // This block lets the node look for the signature, in vain.
    app.fund(&address(1), SOL);
    app.send(&payer, &[transfer(&payer.pubkey(), &key(1), SOL)], true)
        .expect("it lands");
    assert_eq!(subscriber.next()["value"], json!({"err": null}));
}

#[test]
fn a_history_is_paged_in_either_order_across_a_time_travel() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--validators", "1"]);
    let app = App::of(&localnet, 0);
    let airdrop = |lamports: u64| app.call("requestAirdrop", json!([address(1), lamports]));
    let mut sent = vec![airdrop(SOL), airdrop(2 * SOL)];
    app.call("surfnet_timeTravel", json!([{"absoluteSlot": 1_000_000}]));
    sent.extend([airdrop(3 * SOL), airdrop(4 * SOL)]);

    let page = |order: &str, cursor: &Value| {
        let config = json!({"sortOrder": order, "limit": 3, "paginationToken": cursor});
        let found = app.call("getTransactionsForAddress", json!([address(1), config]));
        Vec::from_iter(
            found["data"]
                .as_array()
                .expect("a list")
                .iter()
                .map(|line| line["signature"].clone()),
        )
    };
    assert_eq!(page("asc", &Value::Null), sent[..3]);
    assert_eq!(page("asc", &sent[1]), sent[2..]);
    assert_eq!(page("desc", &sent[2]), [sent[1].clone(), sent[0].clone()]);

    // No block has the number of this cursor.
    assert_eq!(page("asc", &json!("500000:7")), sent[2..]);
    assert_eq!(page("desc", &json!("500000:7")), [sent[1].clone(), sent[0].clone()]);
}

#[test]
fn an_export_is_refused_where_its_cheatcode_is_and_then_leaves_the_old_file() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(&directory.path().join("net"), &["--validators", "1"]);
    let app = App::of(&localnet, 0);
    app.fund(&address(1), SOL);
    let file = directory.path().join("accounts.json");
    let path = file.to_str().expect("text");

    let said = localnet.ask(&["export-snapshot", path]);
    let exported = std::fs::read(&file).expect("a file");
    let accounts: serde_json::Map<String, Value> = serde_json::from_slice(&exported).expect("JSON");
    assert_eq!(accounts[&address(1)]["lamports"], SOL);
    assert!(
        said.starts_with(&format!("wrote {} accounts", accounts.len())),
        "{said}"
    );

    let from_website =
        ureq::get(format!("{}/accounts.json", url(&localnet, 0))).header("Origin", "https://example.com");
    assert!(matches!(from_website.call(), Err(ureq::Error::StatusCode(403))));

    app.call("surfnet_disableCheatcode", json!([["surfnet_exportSnapshot"]]));
    let refused = run(&localnet.arguments(&["export-snapshot", path]));
    assert!(refused.stderr.contains("disabled"), "{}", refused.stderr);
    assert_eq!(std::fs::read(&file).expect("a file"), exported);
}
