//! The feature gates of a new fork, against a mock RPC provider on loopback.

use super::{
    cloning::{Response, lookup, provider},
    *,
};
use crate::supervisor::registry::Registry;
use solana_sdk_ids::{feature, system_program};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::PathBuf,
    sync::{Arc, Mutex},
};
use sundog_console::Layout;
use sundog_runtime::rules::gate_address;
use sundog_runtime::{
    Rules,
    genesis::GenesisConfig,
    rules::{Support, activation},
};
use sundog_types::{lock, sbpf};

/// A gate that a new chain lacks by default, and one that it has.
const COMING: &str = "enable_big_mod_exp_syscall";
const USUAL: &str = "enable_bls12_381_syscall";
/// A loopback port that nothing can listen on.
const UNREACHABLE: &str = "127.0.0.1:0";
const GENESIS_HASH: &str = "G3uKyAdcDxVfRUTUeozkf6oepJgo7Wp8itu7mi7s3nwo";
/// What the last build without gates in its cache wrote, after one account was read.
const CACHE_WITHOUT_GATES: &str = r#"{"source":{"genesisHash":"G3uKyAdcDxVfRUTUeozkf6oepJgo7Wp8itu7mi7s3nwo","slot":2,"slotsPerEpoch":8192,"warmup":false,"unixTimestamp":1798949472,"lamportsPerByte":6960,"alpenglow":false}}
{"address":"4w5rR5Yr2CTh3X9aAeKDuLSXh9QQtuKwNR6azsSLvMEi","account":{"lamports":10000000000000,"owner":"11111111111111111111111111111111","executable":false,"data":""},"slot":5}
"#;

fn id(name: &str) -> Address {
    gate_address(name, Rules::V4_4).expect("a gate")
}

fn gate_account(slot: Option<u64>) -> Account {
    Account::new_data_with_space(1, &slot, 9, &feature::ID).expect("it fits")
}

#[derive(Default)]
struct Cluster {
    accounts: BTreeMap<Address, Account>,
    /// Responses that replace the usual ones, by method.
    scripted: BTreeMap<&'static str, Response>,
    /// The most addresses in one call, with the response to a larger batch.
    batch_limit: Option<(usize, Response)>,
    methods: Vec<String>,
}

impl Cluster {
    fn respond(&mut self, call: &Value) -> Response {
        let method = call["method"].as_str().expect("a method");
        self.methods.push(method.to_owned());
        if let Some(response) = self.scripted.get(method) {
            return response.clone();
        }

        let rent = Account::new_data(1, &(6_960_u64, 1.0, 50_u8), &solana_sdk_ids::sysvar::ID).expect("it encodes");
        let row = |(key, account): (&Address, _)| json!({"pubkey": key.to_string(), "account": encoded(account)});
        let result = match method {
            "getGenesisHash" => json!(GENESIS_HASH),
            "getSlot" => json!(1_000),
            "getVersion" => json!({"feature-set": Rules::V4_4.feature_set()}),
            "getAccountInfo" if call["params"][0] == solana_sdk_ids::sysvar::rent::ID.to_string() => {
                json!({"value": encoded(&rent)})
            }
            "getProgramAccounts" => self.accounts.iter().map(row).collect(),
            "getMultipleAccounts" => match &self.batch_limit {
                Some((limit, refusal)) if call["params"][0].get(*limit).is_some() => return refusal.clone(),
                _ => return lookup(&self.accounts, call),
            },
            _ => json!({}),
        };
        ("200 OK", json!({ "result": result }))
    }
}

fn error(status: &'static str, code: i64, message: &str) -> Response {
    (status, json!({"error": {"code": code, "message": message}}))
}

/// A started chain, and what its start said.
struct Started {
    genesis: GenesisConfig,
    said: String,
}

impl Started {
    fn has(&self, name: &str) -> bool {
        self.genesis.accounts.get(&id(name)).and_then(activation).is_some()
    }

    /// The gates that are not as on an ordinary new chain.
    fn switched(&self) -> BTreeSet<&'static str> {
        let switched = Rules::V4_4
            .gates()
            .iter()
            .filter(|gate| self.has(&gate.id.to_string()) != gate.is_default);
        switched.map(|gate| gate.name).collect()
    }

    #[track_caller]
    fn check(&self, switched: &[&str], said: &str) {
        assert_eq!(
            self.switched(),
            BTreeSet::from_iter(switched.iter().copied()),
            "{}",
            self.said
        );
        assert!(
            self.said.contains(said) && !self.said.contains("SECRET"),
            "{}",
            self.said
        );
        assert!(!said.is_empty() || !self.said.contains("gate"), "{}", self.said);
    }
}

/// A mock cluster that has `COMING` and lacks `USUAL`, and a directory for its fork.
struct Rig {
    cluster: Arc<Mutex<Cluster>>,
    url: String,
    directory: tempfile::TempDir,
    persona: Persona,
}

impl Rig {
    fn new() -> Self {
        let defaults = Rules::V4_4.gates().iter().filter(|gate| gate.is_default);
        let accounts = defaults.map(|gate| (gate.id, gate_account(Some(0)))).collect();
        let cluster = Arc::new(Mutex::new(Cluster {
            accounts,
            ..Cluster::default()
        }));
        let served = Arc::clone(&cluster);
        let url = format!(
            "http://{}/SECRET1?key=SECRET2",
            provider(move |_, call| lock(&served).respond(call))
        );

        let rig = Self {
            cluster,
            url,
            directory: tempfile::tempdir().expect("a directory"),
            persona: Persona::Sundog,
        };
        rig.activate(COMING);
        lock(&rig.cluster).accounts.remove(&id(USUAL));
        rig
    }

    fn activate(&self, gate: &str) {
        lock(&self.cluster).accounts.insert(id(gate), gate_account(Some(7)));
    }

    fn script(&self, method: &'static str, response: Response) {
        lock(&self.cluster).scripted.insert(method, response);
    }

    /// How often a method was called since this was last asked.
    fn take_calls(&self, method: &str) -> usize {
        lock(&self.cluster)
            .methods
            .extract_if(.., |called| called == method)
            .count()
    }

    fn path(&self, name: &str) -> String {
        self.directory.path().join(name).display().to_string()
    }

    /// Takes a start as far as a stored chain and an open cache.
    fn try_start(&self, url: &str, flags: &[&str]) -> anyhow::Result<Started> {
        let line = [&["--fork", url, "--instant", "--validators=1"], flags].concat();
        let mut args = in_directory(self.directory.path(), &line).expect("valid flags");
        args.persona = self.persona;
        let interrupt = Interrupt::default();
        let LocalnetSpec { chain, fork, run } = LocalnetSpec::resolve(args, &Environment::default(), &interrupt)?;

        let plan = directory::prepare(&directory::claim(&run.layout, &interrupt)?, chain, &|_| ())?;
        fork.expect("--fork is set").into_source()?;
        Registry::open(&run, plan)?.mark_tried();
        let genesis = sundog_storage::files::read_genesis(&run.layout.genesis())?;
        Ok(Started {
            genesis,
            said: [run.warnings, run.notices].concat().join("\n"),
        })
    }

    fn fork(&self, flags: &[&str]) -> Started {
        self.try_start(&self.url, &[&["--reset"], flags].concat())
            .expect("a fork")
    }

    fn pinned(&self, url: &str) -> Started {
        self.try_start(url, &["--reset", "--fork-cache", &self.path("pinned.jsonl")])
            .expect("a fork")
    }

    fn default_cache(&self, url: &str) -> PathBuf {
        let fork = parsed(&["--fork", url])
            .expect("a flag")
            .fork
            .open(&Layout::new(self.directory.path()), &|_| ());
        fork.expect("it opens").expect("--fork is set").cache_path()
    }

    /// A new fork without a source, from the default cache that the last start left.
    fn offline(&self) -> Started {
        fs::copy(self.default_cache(&self.url), self.default_cache(UNREACHABLE)).expect("a cache");
        self.try_start(UNREACHABLE, &["--reset"]).expect("a fork")
    }
}

#[test]
fn a_new_fork_has_its_sources_gates_under_every_name_and_asks_in_two_calls() {
    for persona in [Persona::Sundog, Persona::Surfpool, Persona::TestValidator] {
        let rig = Rig { persona, ..Rig::new() };
        rig.fork(&[]).check(&[COMING, USUAL], "");
        assert_eq!(
            ["getMultipleAccounts", "getProgramAccounts"].map(|method| rig.take_calls(method)),
            [2, 0]
        );
    }
}

#[test]
fn only_an_activated_account_of_the_feature_program_is_an_active_gate() {
    let rig = Rig::new();
    for account in [
        Account {
            owner: system_program::ID,
            ..gate_account(Some(7))
        },
        Account {
            data: vec![1],
            ..gate_account(Some(7))
        },
        Account::empty(1, &system_program::ID),
        gate_account(None),
    ] {
        lock(&rig.cluster).accounts.insert(id(COMING), account);
        rig.fork(&[]).check(&[USUAL], "");
    }
}

#[test]
fn each_active_gate_that_a_fork_cannot_follow_is_named_and_it_still_starts() {
    let rig = Rig::new();
    let dependent = "vote_account_initialize_v2";
    rig.activate(dependent);
    rig.fork(&[]).check(&[COMING, USUAL, dependent], "");

    let unsupported = Vec::from_iter(
        Rules::V4_4
            .gates()
            .iter()
            .filter(|gate| gate.support == Support::Unsupported),
    );
    for gate in &unsupported {
        rig.activate(gate.name);
    }
    rig.activate("stricter_abi_and_runtime_constraints");
    let fork = rig.fork(&[]);
    for gate in &unsupported {
        fork.check(
            &[COMING, USUAL],
            &format!("{} (not supported: {})", gate.name, gate.effect.unwrap()),
        );
    }
    fork.check(
        &[COMING, USUAL],
        "stricter_abi_and_runtime_constraints (not in Agave 4.4)",
    );
    fork.check(
        &[COMING, USUAL],
        "vote_account_initialize_v2 (needs block_revenue_sharing)",
    );

    let chosen = rig.fork(&["--activate-feature", dependent]);
    assert!(
        chosen.has(dependent) && !chosen.said.contains(dependent),
        "{}",
        chosen.said
    );
}

#[test]
fn a_newer_releases_gates_are_named_by_address_or_else_the_fork_says_that_it_could_not_look() {
    let rig = Rig::new();
    rig.script("getVersion", ("200 OK", json!({"result": {"feature-set": 1}})));
    let foreign = Account {
        owner: system_program::ID,
        ..gate_account(Some(7))
    };
    let others = [
        (address(1), gate_account(Some(7))),
        (address(2), gate_account(None)),
        (address(3), foreign),
    ];
    lock(&rig.cluster).accounts.extend(others);
    let named = format!("feature gates: {} (not in Agave 4.4)", address(1));
    for fork in [rig.fork(&[]), rig.offline()] {
        fork.check(&[COMING, USUAL], &named);
        assert_eq!(fork.said.matches("not in Agave").count(), 1, "{}", fork.said);
    }

    let row = |number: u32| {
        let address = Address::try_from(number.to_le_bytes().repeat(8)).expect("32 bytes");
        json!({"pubkey": address.to_string(), "account": encoded(&gate_account(Some(7)))})
    };
    for (response, why) in [
        (
            error("403 No", 403, "no scans for SECRET2"),
            "getProgramAccounts was refused (no scans for ***)",
        ),
        (("200 OK", json!({"result": 5})), "its response is not a list"),
        (
            ("200 OK", json!({"result": [5]})),
            "its response has an invalid account",
        ),
        (
            ("200 OK", json!({"result": Vec::from_iter((0..257).map(row))})),
            "it claims more than 256",
        ),
    ] {
        rig.script("getProgramAccounts", response);
        rig.fork(&[]).check(
            &[COMING, USUAL],
            &format!("could not look for any after Agave 4.4: {why}"),
        );
    }
}

#[test]
fn a_source_with_older_rules_never_changes_the_forks_rules() {
    let rig = Rig::new();
    let gates = Rules::V3_1.gates().iter().filter(|gate| gate.is_default);
    lock(&rig.cluster).accounts = gates.map(|gate| (gate.id, gate_account(Some(0)))).collect();
    let fork = rig.fork(&[]);
    assert_eq!(Rules::of(&fork.genesis), Rules::V4_4);
    assert!(!fork.has(USUAL) && fork.has("enable_tx_v1"));
    assert!(
        fork.said
            .contains("lacks some feature gates that are permanent in Agave 4.4"),
        "{}",
        fork.said
    );
    assert!(
        fork.said.contains("account_data_direct_mapping (not in Agave 4.4)"),
        "{}",
        fork.said
    );
}

#[test]
fn the_users_gate_flags_win_over_the_source() {
    let rig = Rig::new();
    rig.fork(&["--deactivate-feature", COMING]).check(&[USUAL], "");
    rig.fork(&["--activate-feature", USUAL]).check(&[COMING], "");

    let differs = format!("sets this fork's feature gates; the source differs in {COMING}, {USUAL}");
    rig.fork(&["--rules=4.4"]).check(&[], &format!("--rules {differs}"));
    let like = rig.fork(&["--like=mainnet"]);
    assert!(like.has(USUAL) && !like.has(COMING) && like.has("reduce_slot_time_to_200ms"));
    assert!(like.said.contains(&format!("--like {differs}")), "{}", like.said);

    let other = Rig::new();
    other.activate(USUAL);
    let cloned = rig.fork(&["--quiet", "--clone-feature-set", "--url", &other.url]);
    cloned.check(&[COMING], "--clone-feature-set sets this fork's feature gates");
}

#[test]
fn a_fork_keeps_the_users_consensus_and_slot_time() {
    let rig = Rig::new();
    rig.fork(&["--alpenglow"]).check(&[COMING, USUAL, "alpenglow"], "");

    for gate in ["alpenglow", "reduce_slot_time_to_350ms", "reduce_slot_time_to_250ms"] {
        rig.activate(gate);
    }
    let fork = rig.fork(&[]);
    fork.check(
        &[COMING, USUAL],
        "the source runs Alpenglow, but this fork runs Tower BFT",
    );
    fork.check(
        &[COMING, USUAL],
        "keeps its own slot time and block limits; the source's gates set 250 ms slots",
    );
    assert_eq!(fork.genesis.slot_duration().as_millis(), 400);
}

#[test]
fn a_forks_programs_are_checked_under_its_sources_gates() {
    let rig = Rig::new();
    let (key, file) = (address(9).to_string(), rig.path("program.so"));
    // The number is the hash of `sol_big_mod_exp`.
    fs::write(
        &file,
        sbpf::elf(&[sbpf::op(0x85, 0, 0, 0, 0x780e_4c15_u32.cast_signed()), sbpf::EXIT]),
    )
    .expect("a file");
    let warns = || {
        rig.fork(&["--bpf-program", &key, &file])
            .said
            .contains("calls the syscall sol_big_mod_exp")
    };
    assert!(!warns());
    lock(&rig.cluster).accounts.remove(&id(COMING));
    assert!(warns());
}

#[test]
fn a_failed_or_partial_response_is_never_taken_for_inactive_gates() {
    let unread = "warning: the source's feature gates could not be read, so this fork has mainnet's as of";
    for response in [
        error("401 No", 0, "bad key SECRET2 at /SECRET1"),
        error("200 OK", -32_601, "Method not found"),
        error("429 No\r\nretry-after: 86400", 429, "quota"),
        ("200 OK", json!({"result": {"value": []}})),
        ("200 OK", json!({"result": {"value": [{"lamports": "SECRET2"}]}})),
    ] {
        // The marker arrives, and the other gates do not.
        let rig = Rig::new();
        lock(&rig.cluster).batch_limit = Some((1, response.clone()));
        rig.fork(&[]).check(&[], unread);

        rig.script("getMultipleAccounts", response);
        rig.fork(&[]).check(&[], unread);
        rig.offline().check(&[], "the source's feature gates are unknown");
    }

    Rig::new()
        .try_start(UNREACHABLE, &[])
        .expect("a fork")
        .check(&[], "the source's feature gates are unknown");
}

#[test]
fn a_provider_with_a_small_batch_limit_still_gives_all_gates() {
    let rig = Rig::new();
    lock(&rig.cluster).batch_limit = Some((5, error("200 OK", -32_602, "Too many inputs provided; max 5")));
    rig.fork(&[]).check(&[COMING, USUAL], "");
}

#[test]
fn a_source_without_gate_accounts_leaves_the_default_gates() {
    let rig = Rig::new();
    lock(&rig.cluster).accounts.clear();
    rig.fork(&[])
        .check(&[], "the source shows no feature gates, so this fork has mainnet's");
    assert_eq!(rig.take_calls("getProgramAccounts"), 0);
}

#[test]
fn a_stored_fork_keeps_its_gates_without_asking_until_it_is_reset() {
    let rig = Rig::new();
    let stored = rig.fork(&[]).genesis.hash();
    rig.activate(USUAL);
    rig.take_calls("getMultipleAccounts");

    let resumed = rig.try_start(&rig.url, &[]).expect("it resumes");
    resumed.check(&[COMING, USUAL], "");
    assert_eq!(
        (resumed.genesis.hash(), rig.take_calls("getMultipleAccounts")),
        (stored, 0)
    );
    rig.offline().check(&[COMING, USUAL], "running offline");
    rig.fork(&[]).check(&[COMING], "");
}

#[test]
fn the_default_cache_has_the_last_known_gates_for_a_source_that_fails() {
    let rig = Rig::new();
    fs::write(rig.default_cache(&rig.url), CACHE_WITHOUT_GATES).expect("a file");
    rig.offline().check(
        &[],
        "the source's feature gates are unknown, so this fork has mainnet's",
    );
    rig.fork(&[]).check(&[COMING, USUAL], "");

    rig.script("getMultipleAccounts", error("401 No", 0, "bad key"));
    rig.fork(&[]).check(
        &[COMING, USUAL],
        "could not be read, so this fork has those that its cache recorded",
    );
    rig.offline().check(&[COMING, USUAL], "running offline");
}

#[test]
fn a_pinned_cache_keeps_the_sources_first_gates_online_and_offline_but_not_the_flags_of_a_run() {
    let rig = Rig::new();
    rig.activate("block_revenue_sharing");
    rig.fork(&[
        "--fork-cache",
        &rig.path("pinned.jsonl"),
        "--deactivate-feature",
        COMING,
    ])
    .check(&[USUAL], "revenue");
    rig.activate(USUAL);
    rig.take_calls("getMultipleAccounts");

    for url in [&rig.url, UNREACHABLE, &rig.url] {
        rig.pinned(url).check(
            &[COMING, USUAL],
            "block_revenue_sharing (not supported: validators share",
        );
    }
    assert_eq!(rig.take_calls("getMultipleAccounts"), 0);
    assert!(
        !fs::read_to_string(rig.path("pinned.jsonl"))
            .expect("text")
            .contains("SECRET")
    );
}

#[test]
fn a_cache_that_is_pinned_during_a_resume_gets_the_gates_too() {
    let rig = Rig::new();
    rig.fork(&[]);
    rig.try_start(&rig.url, &["--fork-cache", &rig.path("pinned.jsonl")])
        .expect("it resumes");
    rig.pinned(UNREACHABLE).check(&[COMING, USUAL], "running offline");
}

#[test]
fn a_pinned_cache_from_a_release_keeps_the_default_gates_online_and_offline() {
    let (_, accounts_only) = CACHE_WITHOUT_GATES.split_once('\n').expect("two lines");
    for released in [CACHE_WITHOUT_GATES, accounts_only] {
        let rig = Rig::new();
        fs::write(rig.path("pinned.jsonl"), released).expect("a file");
        for url in [UNREACHABLE, &rig.url, &rig.url, UNREACHABLE] {
            rig.pinned(url)
                .check(&[], "pinned.jsonl began without the source's feature gates");
        }

        fs::remove_file(rig.path("pinned.jsonl")).expect("a file");
        rig.pinned(&rig.url).check(&[COMING, USUAL], "");
    }
}

#[test]
fn a_damaged_gate_in_a_cache_is_reported_and_not_taken_for_an_inactive_one() {
    let rig = Rig::new();
    rig.pinned(&rig.url);
    let text = fs::read_to_string(rig.path("pinned.jsonl")).expect("text");
    fs::write(rig.path("pinned.jsonl"), text.replace(&id(COMING).to_string(), "?")).expect("a file");
    rig.pinned(UNREACHABLE).check(&[], "line 1 of the fork's cache");
}
