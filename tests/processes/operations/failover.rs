//! An operator's two routines: adding a staked validator, and moving its identity to a hot spare.

use crate::support::{Localnet, Validator, program, rpc::call, run, until};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use std::{fs, path::Path, process::Command};
use sundog_client::Client;
use sundog_rpc::Commitment;
use sundog_storage::files::{read_keypair, write_keypair};

fn text(path: &Path) -> String {
    path.to_str().expect("UTF-8").to_owned()
}

fn start(directory: &Path, flags: &[&str]) -> Localnet {
    let mut localnet = Localnet::start(directory, &[&["--fast"], flags].concat());
    localnet.wait_until_ready();
    localnet
}

fn listed(localnet: &Localnet, node: usize) -> [Value; 3] {
    let cluster = localnet.cluster();
    ["identity", "vote_account", "stake"].map(|field| cluster["nodes"][node][field].clone())
}

/// Waits until an identity has voted for a block that does not exist yet, and has produced one.
fn wait_until_it_votes_and_leads(localnet: &Localnet, identity: &Value) {
    let from = localnet.slot(0, "processed") + 2;
    let call = |method, params| localnet.call(0, method, &params).unwrap_or_default();
    until("it votes", || {
        let accounts = call("getVoteAccounts", json!([{"commitment": "confirmed"}]));
        let mut current = accounts["current"].as_array().into_iter().flatten();
        current.any(|account| account["nodePubkey"] == *identity && account["lastVote"].as_u64() > Some(from))
    });
    until("it leads", || {
        let slot = localnet.slot(0, "confirmed");
        slot > from && call("getSlotLeaders", json!([slot, 1]))[0] == *identity
    });
}

fn copy_tower(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).expect("a ledger").flatten() {
        if entry.file_name().to_string_lossy().starts_with("tower-") {
            fs::copy(entry.path(), to.join(entry.file_name())).expect("copied");
        }
    }
}

fn new_keypair(path: &Path) -> String {
    write_keypair(path, &Keypair::new(), false).expect("written");
    text(path)
}

#[track_caller]
fn assert_refused(arguments: &[String], reason: &str) {
    let ended = run(arguments);
    assert!(
        !ended.status.success() && ended.stderr.contains(reason),
        "{}{}",
        ended.stdout,
        ended.stderr
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn an_added_validator_votes_and_leads_after_a_rollback_and_a_resume() {
    for protocol in [&[][..], &["--alpenglow"]] {
        let directory = tempfile::tempdir().expect("a directory");
        let flags = [protocol, &["--validators", "1", "--slots-per-epoch", "32"]].concat();
        let mut localnet = start(directory.path(), &flags);
        assert_refused(
            &localnet.arguments(&["add", "--stake", "9000000000"]),
            "the faucet can delegate at most",
        );

        localnet.ask(&["save", "before"]);
        let said = localnet.ask(&["add", "--stake", "300"]);
        assert!(
            said.contains("node-1 votes") && said.contains("can lead from slot"),
            "{said}"
        );
        localnet.ask(&["restore", "before"]);
        until("its stake is active", || listed(&localnet, 1)[2] == 300);

        localnet.down();
        let localnet = start(directory.path(), &flags);
        wait_until_it_votes_and_leads(&localnet, &listed(&localnet, 1)[0]);
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_localnet_fails_over_to_a_spare_and_back_from_a_dead_one_under_both_protocols() {
    for protocol in [&[][..], &["--alpenglow"]] {
        let directory = tempfile::tempdir().expect("a directory");
        // Nothing is confirmed without node 1's stake.
        let mut localnet = start(directory.path(), &[protocol, &["--stakes", "500,500"]].concat());
        localnet.ask(&["add"]);
        until("the spare has caught up", || localnet.slot(2, "finalized") > 8);
        let staked = text(&directory.path().join("node-1/identity.json"));
        let unstaked = new_keypair(&directory.path().join("unstaked.json"));
        let pids = || [1, 2].map(|node| localnet.cluster()["nodes"][node]["pid"].clone());
        let (validator, first_pids) = (listed(&localnet, 1), pids());
        let take = |node| ["set-identity", node, "--require-tower", staked.as_str()];

        assert_refused(&localnet.arguments(&take("2")), "node-1 is running with that identity");
        let confirmed = localnet.slot(1, "confirmed");
        localnet.ask(&["set-identity", "1", &unstaked]);
        assert!(localnet.slot(1, "confirmed") >= confirmed);
        assert_refused(&localnet.arguments(&take("2")), "--require-tower is set");
        copy_tower(&localnet.ledger(1), &localnet.ledger(2));
        localnet.ask(&take("2"));
        assert_eq!(
            localnet.call(2, "getIdentity", &json!([])).expect("RPC is up")["identity"],
            validator[0]
        );
        wait_until_it_votes_and_leads(&localnet, &validator[0]);
        assert_eq!(
            (&listed(&localnet, 2), &listed(&localnet, 1)[2], pids()),
            (&validator, &json!(0), first_pids)
        );

        localnet.ask(&["kill", "2"]);
        assert_refused(&localnet.arguments(&take("1")), "the tower file is stale");
        assert_eq!(listed(&localnet, 2), validator);
        copy_tower(&localnet.ledger(2), &localnet.ledger(1));
        localnet.ask(&take("1"));
        localnet.ask(&["restart", "2"]);
        wait_until_it_votes_and_leads(&localnet, &validator[0]);
        assert_eq!(
            (&listed(&localnet, 1), &listed(&localnet, 2)[2]),
            (&validator, &json!(0))
        );

        let secret = read_keypair(Path::new(&staked)).expect("a keypair").to_base58_string();
        let log = (0..3).flat_map(|node| localnet.log(node)).collect::<String>();
        assert!(!log.contains("duplicate") && !log.contains(&secret));

        // The localnet stops halfway through the next failover.
        localnet.ask(&["set-identity", "1", &unstaked]);
        assert!(localnet.ask(&["status", "--measure", "1"]).contains("runs on no node"));
        localnet.down();
        assert_eq!(listed(&start(directory.path(), protocol), 1), validator);
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn standalone_validators_fail_over_and_the_old_primary_cannot_restart_staked() {
    let [directory, outside] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
    let localnet = start(directory.path(), &["--stakes", "700,300"]);
    localnet.ask(&["stop", "1"]);
    let primary = Validator::of(&localnet, (1, &[]));
    let (staked, spare_ledger) = (
        directory.path().join("node-1/identity.json"),
        outside.path().join("ledger"),
    );
    let flags = vec![
        format!("--identity={}", new_keypair(&outside.path().join("spare.json"))),
        format!(
            "--vote-account={}",
            text(&directory.path().join("node-1/vote-account.json"))
        ),
        format!("--ledger={}", text(&spare_ledger)),
        format!("--genesis={}", text(&directory.path().join("genesis.bin"))),
        format!("--entrypoint={}", localnet.bound(0).gossip),
    ];
    let spare = Validator::new(outside.path(), flags);
    let client = Client::new(&format!("http://{}", spare.bound().rpc));
    until("the spare has caught up", || {
        client
            .ledger_slot(Commitment::Finalized)
            .is_ok_and(|slot| slot.get() > 8)
    });

    let wait = |ledger: &Path, minutes| {
        [
            "validator",
            "-l",
            &text(ledger),
            "wait-for-restart-window",
            "--min-idle-time",
            minutes,
            "--skip-new-snapshot-check",
        ]
        .map(str::to_owned)
    };
    assert_refused(&wait(&localnet.ledger(1), "2"), "no idle window");
    let link = directory.path().join("agave-validator");
    std::os::unix::fs::symlink(program(), &link).expect("a link");
    let waited = Command::new(link)
        .args(&wait(&spare_ledger, "2")[1..])
        .output()
        .expect("it starts");
    assert!(
        waited.status.success() && String::from_utf8_lossy(&waited.stdout).contains("Ready to restart"),
        "{waited:?}"
    );

    let set_identity = |ledger: &Path, keypair: &Path, flags: &[&str]| {
        let mut command = Command::new(program());
        command
            .args(["validator", "--ledger", &text(ledger), "set-identity"])
            .args(flags);
        let output = command
            .stdin(fs::File::open(keypair).expect("a keypair"))
            .output()
            .expect("it runs");
        assert!(output.status.success(), "{output:?}");
    };
    set_identity(
        &localnet.ledger(1),
        Path::new(&new_keypair(&outside.path().join("unstaked.json"))),
        &[],
    );
    copy_tower(&localnet.ledger(1), &spare_ledger);
    set_identity(&spare_ledger, &staked, &["--require-tower"]);
    wait_until_it_votes_and_leads(&localnet, &listed(&localnet, 1)[0]);
    assert!(
        ![primary.log(), spare.log()]
            .concat()
            .iter()
            .any(|line| line.contains("duplicate"))
    );

    drop(primary);
    assert_refused(&Validator::arguments(&localnet, (1, &[])), "gave up the identity");
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn an_added_validator_keeps_its_pending_delegation_when_the_network_is_reset() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--validators", "1", "--cheatcodes"]);
    let call = |method, params| call(&localnet, 0, method, params).expect(method);
    localnet.ask(&["add", "--stake", "50"]);
    until("node 0 knows the new node", || {
        call("getClusterNodes", json!([]))[1].is_object()
    });

    let config = json!({"commitment": "confirmed", "encoding": "base64"});
    let stakes = || {
        call(
            "getProgramAccounts",
            json!([solana_sdk_ids::stake::ID.to_string(), config]),
        )
    };
    let before = stakes();
    call("surfnet_resetNetwork", json!([]));
    assert_eq!(stakes(), before);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_failover_that_halts_alpenglow_names_a_command_that_ends_the_halt() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--alpenglow", "--stakes", "500,500"]);
    localnet.ask(&["add"]);
    until("the spare has seen votes land", || localnet.slot(2, "finalized") > 24);
    localnet.ask(&["kill", "1"]);

    let staked = text(&directory.path().join("node-1/identity.json"));
    let said = localnet.ask(&["set-identity", "2", "--do-not-require-vote-history", &staked]);
    assert!(
        said.contains("stays halted") && said.contains("restart 2 --vote-without-tower"),
        "{said}"
    );
    localnet.ask(&["restart", "2", "--vote-without-tower"]);
    wait_until_it_votes_and_leads(&localnet, &listed(&localnet, 2)[0]);
}
