//! Cheatcodes and saves on a localnet.

use crate::support::{
    integer,
    joining::{light, roots},
    rpc::{SOL, account, address, assert_agreement, call, post, program_error, url},
    run, start, until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use sundog_cheats::{ACCOUNT_BYTES_MAX, to_hex};
use sundog_tests::programs::sbpf_v3;

const CLOCK: &str = "SysvarC1ock11111111111111111111111111111111";
const YEAR: u64 = 365 * 86_400;

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn cheats_during_a_partition_a_kill_and_a_late_join_leave_every_bank_hash_equal() {
    let directory = tempfile::tempdir().expect("a directory");
    // With a limited ledger, a new node joins by state sync.
    let localnet = start(directory.path(), &["--cheatcodes", "--faults", "--limit-ledger-size"]);
    let clock = |node| account(&localnet, node, CLOCK, "finalized")["data"]["parsed"]["info"].take();

    localnet.ask(&["partition", "0,1", "2"]);
    localnet.ask(&[
        "set-account",
        &address(1),
        "--lamports",
        "7000000000",
        "--data",
        "0aff",
        "--owner",
        &address(9),
    ]);
    for commitment in ["processed", "confirmed", "finalized"] {
        assert_eq!(account(&localnet, 0, &address(1), commitment)["data"][0], "Cv8=");
    }
    localnet.ask(&["heal"]);
    localnet.ask(&["kill", "2"]);
    let later = clock(1)["unixTimestamp"].as_u64().expect("a time") + YEAR;
    let traveled = call(
        &localnet,
        1,
        "surfnet_timeTravel",
        json!([{"absoluteTimestamp": later * 1_000}]),
    )
    .expect("a trip");
    assert!(
        clock(1)["unixTimestamp"].as_u64() >= Some(later)
            && integer(&clock(1)["slot"]) >= integer(&traveled["absoluteSlot"])
    );
    localnet.ask(&["restart", "2"]);
    localnet.ask(&["write-program", &address(2), &to_hex(sbpf_v3(5))]);

    let after = localnet.slot(0, "finalized");
    until("the state after the cheats is offered", || {
        roots(&localnet, 0).iter().any(|root| root.slot.get() > after)
    });
    localnet.ask(&["add"]);
    assert_agreement(&localnet, 4);
    assert!(
        localnet
            .log(3)
            .iter()
            .any(|line| line.contains("starting from a proven state"))
    );
    for node in 0..4 {
        assert_eq!(account(&localnet, node, &address(1), "finalized")["lamports"], 7 * SOL);
        assert_eq!(
            program_error(&localnet, node, &address(2)),
            json!({"InstructionError": [0, {"Custom": 5}]})
        );
        assert!(clock(node)["unixTimestamp"].as_u64() >= Some(later));
    }
    let proven = light(&localnet, &["balance", &address(1), "--by", "all-accounts"]);
    assert!(
        proven["lamports"] == 7 * SOL && integer(&proven["slot"]) < YEAR,
        "{proven}"
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn cheats_with_bad_input_or_from_a_foreign_page_change_nothing() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--cheatcodes", "--validators", "2"]);
    let target = address(1);
    let identity = localnet.cluster()["nodes"][1]["identity"].clone();
    for (method, params) in [
        ("setAccount", json!(["x", {}])),
        ("setAccount", json!([target, {"lamports": 1, "data": "AQ=="}])),
        ("setAccount", json!([target, {"lamports": -1}])),
        ("setAccount", json!([target, {"lamports": u64::MAX}])),
        (
            "setAccount",
            json!([target, {"lamports": 1, "owner": "Sysvar1111111111111111111111111111111111111"}]),
        ),
        (
            "setAccount",
            json!([localnet.cluster()["nodes"][1]["vote_account"], {"lamports": 1}]),
        ),
        (
            "setAccount",
            json!([target, {"lamports": 1, "data": "00".repeat(ACCOUNT_BYTES_MAX + 1)}]),
        ),
        ("setAccount", json!([identity, {"lamports": 0}])),
        ("setAccount", json!([CLOCK, {"data": "00"}])),
        ("setTokenAccount", json!([target, target, {"amount": "5"}])),
        ("setTokenAccount", json!([target, target, {"state": "x"}])),
        ("setProgramAuthority", json!([target])),
        ("writeProgram", json!([target, "00", u64::MAX])),
        ("timeTravel", json!([{"absoluteEpoch": u64::MAX}])),
        ("exportSnapshot", json!([{"scope": {"preTransaction": "x"}}])),
    ] {
        assert_eq!(
            post(&localnet, None, &format!("surfnet_{method}"), params)["error"]["code"],
            -32_602,
            "{method}"
        );
    }

    let foreign = post(
        &localnet,
        Some("https://example.com"),
        "surfnet_setAccount",
        json!([target, {"lamports": SOL}]),
    );
    assert!(
        foreign["error"]["message"]
            .as_str()
            .is_some_and(|message| message.contains("Origin")),
        "{foreign}"
    );
    assert_eq!(account(&localnet, 0, &target, "processed"), Value::Null);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_cheat_writes_the_largest_account_whole() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--cheatcodes", "--validators", "2"]);
    let target = address(1);

    let data: Vec<u8> = (0..ACCOUNT_BYTES_MAX).map(|at| (at % 251) as u8).collect();
    call(
        &localnet,
        0,
        "surfnet_setAccount",
        json!([target, {"lamports": SOL, "data": to_hex(&data)}]),
    )
    .expect("a write");
    assert!(account(&localnet, 1, &target, "confirmed")["data"][0] == BASE64_STANDARD.encode(&data));
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_halted_localnet_refuses_cheats() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--cheatcodes", "--validators", "2"]);
    call(
        &localnet,
        0,
        "surfnet_setAccount",
        json!([address(1), {"lamports": SOL}]),
    )
    .expect("it is not halted yet");

    localnet.ask(&["kill", "1"]);
    assert!(call(&localnet, 0, "surfnet_pauseClock", json!([])).is_err_and(|why| why.contains("halted")));
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_save_is_restored_on_the_same_ports_and_a_damaged_one_is_refused() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(&directory.path().join("net"), &["--cheatcodes"]);
    let ports = || (0..3).map(|node| url(&localnet, node)).collect::<Vec<_>>();
    let before = ports();
    localnet.ask(&["set-token-account", &address(1), &address(2), "--amount", "5"]);
    localnet.ask(&["set-account", &address(1), "--lamports", "1000000000"]);
    localnet.ask(&["save", "funded"]);

    for lamports in ["2000000000", "0"] {
        localnet.ask(&["set-account", &address(1), "--lamports", lamports]);
        localnet.ask(&["restore", "funded"]);
        assert!((0..3).all(|node| account(&localnet, node, &address(1), "confirmed")["lamports"] == SOL));
        assert_eq!(account(&localnet, 0, &address(1), "finalized")["lamports"], SOL);
    }
    assert_eq!(ports(), before);
    assert_agreement(&localnet, 3);

    assert!(
        run(&localnet.arguments(&["restore", "other"]))
            .stderr
            .contains("other; choose one of: funded")
    );
    std::fs::write(directory.path().join("net/saved-states/funded/node-2/0.jnl"), "").expect("a truncated journal");
    assert!(
        run(&localnet.arguments(&["restore", "funded"]))
            .stderr
            .contains("the save funded is damaged")
    );
    assert_agreement(&localnet, 3);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn an_exported_snapshot_starts_another_chain_without_cheatcodes() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(&directory.path().join("net"), &["--cheatcodes"]);
    localnet.ask(&["set-token-account", &address(1), &address(2), "--amount", "5"]);
    localnet.ask(&["set-account", &address(1), "--lamports", "1000000000"]);
    assert_agreement(&localnet, 3);
    let file = directory.path().join("accounts.json").to_string_lossy().into_owned();
    assert!(localnet.ask(&["export-snapshot", &file]).starts_with("wrote "));
    drop(localnet);

    let mut other = start(
        &directory.path().join("other"),
        &["--snapshot", &file, "--validators", "1"],
    );
    assert_eq!(account(&other, 0, &address(1), "confirmed")["lamports"], SOL);
    assert!(call(&other, 0, "surfnet_pauseClock", json!([])).is_err_and(|why| why.contains("--cheatcodes")));
    other.down();

    let refusal = |flags: &[&str]| {
        run(&other.arguments(&[&["--cheatcodes", "--rpc-port=0", "--seconds=1"], flags].concat())).stderr
    };
    assert!(refusal(&[]).contains("created without cheatcodes"));
    assert!(refusal(&["--reset", "--rules=3.1"]).contains("4.4 rules"));
    assert!(refusal(&["--reset", "--rules=4.4", "--agave", &file]).contains("Agave would not apply cheats"));
}

#[test]
fn a_mint_can_be_set_while_other_methods_are_locked() {
    let directory = tempfile::tempdir().expect("a directory");
    let flags = [
        "--cheatcodes",
        "--instant",
        "--validators=1",
        "--lock-cheatcodes=requestAirdrop,surfnet_setAccount",
    ];
    let localnet = start(directory.path(), &flags);
    let ask = |method: &str, params: Value| call(&localnet, 0, method, params);

    let update =
        json!({"decimals": 6, "supply": 70, "mintAuthority": address(2), "confidential": {"authority": address(3)}});
    let token_2022 = sundog_cheats::token::TOKEN_2022.to_string();
    ask("surfnet_setMint", json!([address(1), update, token_2022])).expect("a new mint");
    ask(
        "surfnet_setMint",
        json!([address(1), {"mintAuthority": "null", "confidential": {"authority": null}}]),
    )
    .expect("a change");
    let mint = account(&localnet, 0, &address(1), "confirmed")["data"]["parsed"]["info"].take();
    assert_eq!(
        json!([mint["decimals"], mint["supply"], mint["mintAuthority"]]),
        json!([6, "70", null])
    );
    assert_eq!(
        mint["extensions"][0]["state"],
        json!({"authority": null, "autoApproveNewAccounts": true, "auditorElgamalPubkey": null})
    );

    let no_point = json!({"confidential": {"auditorElgamalPubkey": address(255)}});
    assert!(ask("surfnet_setMint", json!([address(1), no_point])).is_err_and(|why| why.contains("invalid ElGamal")));

    ask("surfnet_enableCheatcode", json!(["all"])).expect("it enables the others");
    for (method, value) in [
        ("requestAirdrop", json!(SOL)),
        ("surfnet_setAccount", json!({"lamports": SOL})),
    ] {
        assert!(
            ask(method, json!([address(4), value])).is_err_and(|why| why.contains("disabled")),
            "{method}"
        );
    }
}
