//! A fork's side of its source, against a mock RPC provider on loopback.

use super::{
    cloning::{Response, lookup, provider},
    *,
};
use crate::genesis::accounts::{Source, SourceFacts};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use std::{
    cell::RefCell,
    collections::BTreeMap,
    sync::{Arc, Mutex},
};
use sundog_client::fork::{Fetched, Lookup, Rule, Upstream as _};
use sundog_console::Layout;
use sundog_rpc::fork::{Scan, Selection};
use sundog_runtime::genesis::GenesisConfig;
use sundog_types::lock;

const SLOT: u64 = 400_000_000;
const PROGRAM: Address = address(200);
/// A loopback port that nothing can listen on.
const UNREACHABLE: &str = "127.0.0.1:0";

/// The state of a mock cluster.
#[derive(Default)]
struct Cluster {
    genesis: u8,
    slot: u64,
    accounts: BTreeMap<Address, Account>,
    /// Responses that replace the usual ones, by method.
    scripted: BTreeMap<&'static str, Response>,
    batch_limit: Option<usize>,
    /// The size of each batch of addresses that was asked for.
    batches: Vec<usize>,
    scans: usize,
}

impl Cluster {
    fn respond(&mut self, call: &Value) -> Response {
        let method = call["method"].as_str().expect("a method");
        if let Some(response) = self.scripted.get(method) {
            return response.clone();
        }
        let result = match method {
            "getGenesisHash" => json!(address(self.genesis).to_string()),
            "getSlot" => json!(self.slot),
            "getEpochSchedule" => json!({"slotsPerEpoch": 432_000, "warmup": false}),
            "getMultipleAccounts" => {
                let count = call["params"][0].as_array().expect("addresses").len();
                self.batches.push(count);
                if let Some(limit) = self.batch_limit.filter(|limit| count > *limit) {
                    return error("200 OK", -32_602, &format!("Too many inputs provided; max {limit}"));
                }
                json!({"context": {"slot": self.slot}, "value": lookup(&self.accounts, call).1["result"]["value"]})
            }
            "getProgramAccounts" => {
                self.scans += 1;
                let row =
                    |(key, account): (&Address, _)| json!({"pubkey": key.to_string(), "account": encoded(account)});
                self.accounts.iter().map(row).collect()
            }
            _ => return error("200 OK", -32_601, "Method not found"),
        };
        ("200 OK", json!({ "result": result }))
    }
}

fn error(status: &'static str, code: i64, message: &str) -> Response {
    (status, json!({"error": {"code": code, "message": message}}))
}

/// A mock cluster, and a directory for the localnet that forks it.
struct Rig {
    cluster: Arc<Mutex<Cluster>>,
    host: String,
    directory: tempfile::TempDir,
    notices: RefCell<Vec<String>>,
}

impl Rig {
    fn new() -> Self {
        let cluster = Arc::new(Mutex::new(Cluster {
            slot: SLOT,
            ..Cluster::default()
        }));
        let served = Arc::clone(&cluster);
        let host = provider(move |_, call| lock(&served).respond(call));
        let rig = Self {
            cluster,
            host,
            directory: tempfile::tempdir().expect("a directory"),
            notices: RefCell::default(),
        };
        rig.set(1, 10);
        rig
    }

    fn set(&self, number: u8, lamports: u64) {
        lock(&self.cluster)
            .accounts
            .insert(address(number), Account::new_with_data(lamports, vec![0; 8], &PROGRAM));
    }

    fn script(&self, method: &'static str, response: Response) {
        lock(&self.cluster).scripted.insert(method, response);
    }

    fn set_rent(&self, rate: u64, years: f64) {
        let sysvar = Account::new_data(1, &(rate, years, 50_u8), &solana_sdk_ids::sysvar::ID).expect("it encodes");
        self.script(
            "getAccountInfo",
            ("200 OK", json!({"result": {"value": encoded(&sysvar)}})),
        );
    }

    fn start_with(&self, line: &[&str]) -> Result<(Source, SourceFacts), String> {
        let notify = |line: &str| self.notices.borrow_mut().push(line.to_owned());
        let opened = parsed(line)?.fork.open(&Layout::new(self.directory.path()), &notify);
        let fork = opened.map_err(|why| format!("{why:#}"))?.expect("--fork is set");
        let start = fork.start.clone();
        Ok((fork.into_source().expect("the cache is writable"), start))
    }

    fn start(&self) -> Source {
        self.start_with(&["--fork", &self.host]).expect("a fork").0
    }

    fn start_pinned(&self, host: &str) -> Result<(Source, SourceFacts), String> {
        let file = self.directory.path().join("pinned.jsonl");
        self.start_with(&["--fork", host, "--fork-cache", file.to_str().expect("UTF-8")])
    }
}

fn lamports(source: &Source, number: u8) -> Option<u64> {
    fetched(source.accounts(&[address(number)]))
        .account
        .map(|account| account.lamports)
}

/// The only entry of a response.
#[track_caller]
fn fetched(response: Result<Vec<Lookup>, String>) -> Fetched {
    match response.expect("a response").remove(0) {
        Lookup::Fetched(fetched) => fetched,
        Lookup::NotFetched(reason) => panic!("not fetched: {reason}"),
    }
}

/// Why an account was not fetched.
#[track_caller]
fn not_fetched(source: &Source, number: u8) -> String {
    match source.accounts(&[address(number)]).expect("a response").remove(0) {
        Lookup::Fetched(fetched) => panic!("it was fetched: {fetched:?}"),
        Lookup::NotFetched(reason) => reason,
    }
}

fn whole_program() -> Scan {
    Scan::ProgramAccounts {
        program: PROGRAM,
        filters: Vec::new(),
    }
}

#[test]
fn a_run_fetches_once_and_again_after_a_reset_of_the_account_its_program_or_the_chain() {
    let rig = Rig::new();
    let source = rig.start();
    assert_eq!(fetched(source.accounts(&[address(1)])).slot, SLOT);
    assert_eq!(lamports(&source, 2), None);
    rig.set(1, 11);
    rig.set(2, 20);
    assert_eq!([1, 2].map(|number| lamports(&source, number)), [Some(10), None]);
    assert_eq!(
        fetched(source.latest(&[address(1)])).account.map(|it| it.lamports),
        Some(11)
    );

    source
        .apply(Rule::Forget(Selection::new(address(1), false)))
        .expect("applied");
    assert_eq!([1, 2].map(|number| lamports(&source, number)), [Some(11), None]);
    rig.set(1, 12);
    source
        .apply(Rule::Forget(Selection::new(PROGRAM, true)))
        .expect("applied");
    assert_eq!([1, 2].map(|number| lamports(&source, number)), [Some(12), Some(20)]);
    rig.set(1, 13);
    source.apply(Rule::StartOver).expect("applied");
    assert_eq!(lamports(&source, 1), Some(13));
    rig.set(1, 14);
    assert_eq!(lamports(&rig.start(), 1), Some(14));
    assert_eq!(rig.notices.take(), [""; 0]);
}

#[test]
fn a_pinned_cache_keeps_its_data_and_slot_and_serves_only_what_it_has_offline() {
    let rig = Rig::new();
    let (source, _) = rig.start_pinned(&rig.host).expect("a fork");
    lock(&rig.cluster).slot += 5;
    assert_eq!(lamports(&source, 1), Some(10));
    assert_eq!(source.scan(&whole_program()), Ok(vec![address(1)]));
    lock(&rig.cluster).slot += 1_000;
    rig.set(1, 11);
    source
        .apply(Rule::Forget(Selection::new(address(1), false)))
        .expect("applied");
    assert_eq!(
        lamports(&source, 1),
        Some(11),
        "a reset fetches again, and leaves the file alone"
    );

    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let hangs_up = listener.local_addr().expect("bound").to_string();
    std::thread::spawn(move || listener.incoming().for_each(drop));
    for host in [&rig.host, UNREACHABLE, &hangs_up] {
        let (source, start) = rig.start_pinned(host).expect("a fork");
        assert_eq!(
            (start.first_slot(), start.slots_per_epoch()),
            (Some(SLOT + 5), Some(432_000))
        );
        assert_eq!(lamports(&source, 1), Some(10));
        assert_eq!(source.scan(&whole_program()), Ok(vec![address(1)]));
        assert_eq!(
            rig.notices.take().concat().contains("running offline"),
            host != rig.host
        );
        if host != rig.host {
            assert!(not_fetched(&source, 2).contains("unreachable"));
            let other = Scan::ProgramAccounts {
                program: address(7),
                filters: Vec::new(),
            };
            assert!(source.scan(&other).is_err_and(|why| why.contains("unreachable")));
        }
    }
    assert_eq!(lock(&rig.cluster).scans, 1);
}

#[test]
fn a_cache_that_is_named_as_the_source_has_every_account_that_exists() {
    let rig = Rig::new();
    assert!(rig.start_pinned("cache").is_err_and(|why| why.contains("--fork-cache")));
    assert_eq!(lamports(&rig.start_pinned(&rig.host).expect("a fork").0, 1), Some(10));
    rig.set(2, 20);

    let (source, start) = rig.start_pinned("cache").expect("a fork");
    assert_eq!(start.first_slot(), Some(SLOT));
    assert_eq!([1, 2].map(|number| lamports(&source, number)), [Some(10), None]);
    drop(source);

    // No earlier read has imported the account.
    let (source, _) = rig.start_pinned("cache").expect("a fork");
    assert_eq!(source.scan(&whole_program()), Ok(vec![address(1)]));
}

#[test]
fn a_resume_refuses_a_source_that_has_become_another_cluster() {
    let rig = Rig::new();
    let start = |line: &[&str]| -> anyhow::Result<()> {
        let line = [&["--validators=1"], line].concat();
        let (plan, run) = prepare(in_directory(rig.directory.path(), &line).unwrap(), &|_| ())?;
        Ok(sundog_storage::files::write_json(
            &run.layout.plan(),
            &super::Plan { untried: false, ..plan },
        )?)
    };
    start(&["--fork", &rig.host]).unwrap();
    start(&[]).unwrap();

    lock(&rig.cluster).genesis = 1;
    for line in [&[][..], &["--fork", &rig.host]] {
        let refusal = format!("{:#}", start(line).unwrap_err());
        assert!(
            refusal.contains(&format!("but its source has {}", address(1))),
            "{refusal}"
        );
    }
    start(&["--fork", &rig.host, "--reset"]).unwrap();
}

#[test]
fn an_unreachable_source_without_a_cache_fails_calls_instead_of_hiding_its_accounts() {
    let rig = Rig::new();
    for _ in 0..2 {
        let (source, start) = rig.start_pinned(UNREACHABLE).expect("a fork");
        assert_eq!(start.first_slot(), None);
        assert!(not_fetched(&source, 1).contains("check --fork"));
        assert!(rig.notices.take().concat().contains("starts at slot 0"));
    }
}

#[test]
fn another_clusters_cache_is_refused_if_pinned_and_replaced_otherwise() {
    let rig = Rig::new();
    assert_eq!(lamports(&rig.start(), 1), Some(10));
    rig.start_pinned(&rig.host).expect("a fork");
    lock(&rig.cluster).genesis = 1;
    assert!(
        rig.start_pinned(&rig.host)
            .is_err_and(|why| why.contains("belongs to the cluster with genesis hash"))
    );
    rig.start();
    let files = std::fs::read_dir(rig.directory.path())
        .expect("a directory")
        .flatten()
        .map(|entry| entry.path());
    let text: String = files.map(|path| std::fs::read_to_string(path).expect("text")).collect();
    assert!(!text.contains("lamports") && !text.contains(&rig.host), "{text}");
}

#[test]
fn offline_accounts_are_absent_until_they_are_reset_and_their_number_is_limited() {
    let rig = Rig::new();
    let source = rig.start();
    for selection in [Selection::new(address(1), false), Selection::new(PROGRAM, true)] {
        source.apply(Rule::Offline(selection)).expect("room");
        assert_eq!(lamports(&source, 1), None);
        assert_eq!(fetched(source.latest(&[address(1)])).account, None);
        assert_eq!(
            source.scan(&whole_program()).map(|found| found.is_empty()),
            Ok(selection.includes_owned)
        );
        source.apply(Rule::Forget(selection)).expect("applied");
        assert_eq!(lamports(&source, 1), Some(10));
    }
    let mark = |number: u32| {
        let mut bytes = [0; 32];
        bytes[..4].copy_from_slice(&number.to_le_bytes());
        source.apply(Rule::Offline(Selection::new(Address::new_from_array(bytes), false)))
    };
    assert_eq!((0..70_000).position(|number| mark(number).is_err()), Some(65_536));
}

#[test]
fn a_providers_batch_limit_is_learned_once_from_its_error() {
    let rig = Rig::new();
    lock(&rig.cluster).batch_limit = Some(5);
    let source = rig.start();
    for first in [1, 21] {
        source
            .accounts(&Vec::from_iter((first..first + 12).map(address)))
            .expect("accounts");
    }
    assert_eq!(lock(&rig.cluster).batches, [12, 5, 5, 2, 5, 5, 2]);
}

#[test]
fn a_scan_brings_its_accounts_along_and_a_refusal_is_fine_only_for_a_local_program() {
    let rig = Rig::new();
    let source = rig.start();
    assert_eq!(source.scan(&whole_program()), Ok(vec![address(1)]));
    assert_eq!(lamports(&source, 1), Some(10));
    assert_eq!(lock(&rig.cluster).batches, [0; 0]);

    let other = Scan::ProgramAccounts {
        program: address(7),
        filters: Vec::new(),
    };
    let row = json!({"pubkey": address(1).to_string()});
    rig.script("getProgramAccounts", ("200 OK", json!({"result": vec![row; 10_001]})));
    assert!(
        source
            .scan(&other)
            .is_err_and(|why| why.contains("10000 accounts and 16 MiB; add filters"))
    );
    rig.script("getProgramAccounts", error("401 No", 0, "bad key"));
    assert!(source.scan(&other).is_err_and(|why| why.contains("401")));
    for refusal in [
        error("410 Gone", 410, "disabled"),
        error("200 OK", -32_602, "could not find mint"),
    ] {
        rig.script("getProgramAccounts", refusal);
        assert_eq!(source.scan(&other), Ok(Vec::new()));
    }
}

#[test]
fn a_refused_or_failed_scan_is_an_error_and_is_never_cached() {
    let rig = Rig::new();
    rig.set(200, 1);
    let (source, _) = rig.start_pinned(&rig.host).expect("a fork");
    for refusal in [
        error("200 OK", -32_602, "filter by mint or owner"),
        error("400 Bad Request", -32_600, "not on the free plan"),
        error("200 OK", -32_000, "Too many accounts requested"),
        error("500 Error", -32_603, "use getProgramAccountsV2"),
    ] {
        rig.script("getProgramAccounts", refusal);
        assert!(
            source
                .scan(&whole_program())
                .is_err_and(|why| why.contains("refuses this getProgramAccounts"))
        );
    }
    for (failure, remedy) in [
        (error("401 No", -32_600, "who?"), "API key"),
        (error("200 OK", -32_603, "oops"), "limits"),
    ] {
        rig.script("getProgramAccounts", failure);
        assert!(
            source.scan(&whole_program()).is_err_and(|why| why.contains(remedy)),
            "{remedy}"
        );
    }
    lock(&rig.cluster).scripted.clear();
    assert_eq!(source.scan(&whole_program()), Ok(vec![address(1), PROGRAM]));
}

#[test]
fn oversized_and_expensive_responses_are_refused_and_never_cached() {
    let rig = Rig::new();
    // Each block repeats one byte 128 Ki times, for 1 GiB in all.
    let bomb = [
        vec![0x28, 0xb5, 0x2f, 0xfd, 0, 0x38],
        [2, 0, 0x10, 0].repeat(8_191),
        vec![3, 0, 0x10, 0],
    ]
    .concat();
    let with_data = |data: Value| json!([{"lamports": 1, "owner": PROGRAM.to_string(), "executable": false, "rentEpoch": 0, "data": data}]);
    for (value, cause) in [
        (
            with_data(json!([BASE64_STANDARD.encode(bomb), "base64+zstd"])),
            "maximum account size",
        ),
        (
            with_data(json!(["A".repeat(14 << 20), "base64"])),
            "maximum account size",
        ),
        (with_data(json!(["z".repeat(1 << 20), "base58"])), "not in base64"),
        (json!(vec![0; 300_000]), "larger than"),
    ] {
        rig.script("getMultipleAccounts", ("200 OK", json!({"result": {"value": value}})));
        let refused = rig.start().accounts(&[address(1)]).expect_err(cause);
        assert!(refused.contains(cause), "{refused}");
    }
    lock(&rig.cluster).scripted.clear();
    assert_eq!(lamports(&rig.start(), 1), Some(10));
    assert_eq!(rig.notices.take(), [""; 0]);
}

/// The genesis of a new fork.
fn new_genesis(rig: &Rig, flags: &[&str], as_surfpool: bool) -> GenesisConfig {
    let line = [&["--fork", &rig.host, "--reset", "--instant", "--validators=1"], flags].concat();
    let layout = Layout::new(rig.directory.path());
    let mut args = in_directory(&layout.dir, &line).expect("valid flags");
    if as_surfpool {
        args.persona = Persona::Surfpool;
    }
    rig.start_with(&line).expect("a fork");
    prepare(args, &|line| rig.notices.borrow_mut().push(line.to_owned())).expect("a genesis");
    sundog_storage::files::read_genesis(&layout.genesis()).expect("a genesis")
}

/// The first slot and its epoch in the genesis of a new fork.
fn genesis_position(rig: &Rig, flags: &[&str]) -> (u64, u64) {
    let genesis = new_genesis(rig, flags, false);
    (genesis.first_slot, genesis.epoch_schedule.get_epoch(genesis.first_slot))
}

#[test]
fn a_fork_starts_at_its_sources_slot_and_epoch_unless_flags_or_absurd_values_prevent_it() {
    let rig = Rig::new();
    let position = |flags: &[&str]| genesis_position(&rig, flags);
    assert_eq!([position(&[]), position(&["--warp-slot"])], [(SLOT, 925); 2]);
    assert_eq!(position(&["--warp-slot", "64", "--slots-per-epoch", "32"]), (64, 2));
    rig.script(
        "getEpochSchedule",
        ("200 OK", json!({"result": {"slotsPerEpoch": 432_000, "warmup": true}})),
    );
    assert_eq!(
        position(&[]),
        (SLOT, 938),
        "testnet's first 14 epochs have 524,256 slots"
    );

    let rig = Rig::new();
    lock(&rig.cluster).slot = u64::MAX;
    rig.script("getEpochSchedule", ("200 OK", json!({"result": {"slotsPerEpoch": 0}})));
    assert_eq!(genesis_position(&rig, &[]), (0, 0));
    assert!(rig.notices.take().concat().contains("starts at slot 0"));
}

#[test]
fn a_fork_has_its_sources_rent_unless_a_flag_or_an_absurd_value_prevents_it() {
    let minimum = |rig: &Rig, flags: &[&str]| new_genesis(rig, flags, false).rent.minimum_balance(0);
    let rig = Rig::new();
    for (rate, years) in [(0, 1.0), (u64::MAX, 2.0), (5_080, f64::NAN)] {
        rig.set_rent(rate, years);
        assert_eq!(minimum(&rig, &[]), 890_880);
        assert!(rig.notices.take().concat().contains("rent is unknown"));
    }
    rig.set_rent(1_000, 2.0);
    let gate = Account::new_data(1, &Some(0_u64), &solana_sdk_ids::feature::ID).expect("it encodes");
    lock(&rig.cluster).accounts.insert(sundog_runtime::Rules::MARKER, gate);
    assert_eq!(minimum(&rig, &[]), 256_000);
    assert_eq!(rig.notices.take(), [""; 0]);
    assert_eq!(minimum(&rig, &["--like=mainnet"]), 329_600);
    assert_eq!(minimum(&rig, &["--like=mainnet", "--lamports-per-byte=10"]), 1_280);
}

#[test]
fn a_pinned_cache_without_a_rent_learns_it_once_and_keeps_its_slot() {
    let rig = Rig::new();
    let released = json!({"source": {"genesisHash": address(0).to_string(), "slot": 7, "warmup": false}});
    std::fs::write(rig.directory.path().join("pinned.jsonl"), format!("{released}\n")).expect("a file");
    let start = |host| {
        rig.start_pinned(host)
            .map(|(_, start)| (start.first_slot(), start.lamports_per_byte()))
    };
    assert_eq!(start(UNREACHABLE), Ok((Some(7), None)));
    for (rate, host) in [(5_080, rig.host.as_str()), (696, &rig.host), (696, UNREACHABLE)] {
        rig.set_rent(rate, 1.0);
        assert_eq!(start(host), Ok((Some(7), Some(5_080))));
    }
}

#[test]
fn a_fork_reports_its_sources_genesis_hash_only_as_surfpool_and_a_flag_overrides_it() {
    let rig = Rig::new();
    lock(&rig.cluster).genesis = 5;
    let alias = |flags: &[&str], as_surfpool| {
        let mut genesis = new_genesis(&rig, flags, as_surfpool);
        genesis
            .accounts
            .remove(&sundog_rpc::genesis_alias::ADDRESS)
            .map(|account| account.data)
    };
    assert_eq!([alias(&[], false), alias(&[], true)], [None, Some(vec![5; 32])]);
    assert_eq!(
        alias(&["--genesis-hash", &address(6).to_string()], true),
        Some(vec![6; 32])
    );
}

#[test]
fn a_chain_that_imitates_an_alpenglow_cluster_keeps_tower_bft_and_names_the_flag() {
    let rig = Rig::new();
    let notices = |flags: &[&str]| {
        assert_eq!(
            new_genesis(&rig, flags, false).is_alpenglow(),
            flags.contains(&"--alpenglow")
        );
        rig.notices.take().concat().matches("--alpenglow").count()
    };
    let lines: [&[&str]; 3] = [&[], &["--like=mainnet"], &["--like=mainnet", "--alpenglow"]];
    for (certificate, expected) in [
        (Value::Null, [0, 1, 0]),
        (json!({"block": {}, "signature": {}}), [1, 1, 0]),
    ] {
        rig.script("getAgGenesisCert", ("200 OK", json!({ "result": certificate })));
        assert_eq!(lines.map(notices), expected);
    }
}
