//! A fork executes under its source's feature gates.

use crate::support::{
    Localnet,
    rpc::{address, call, faucet, signed, url},
    start,
};
use serde_json::{Value, json};
use solana_instruction::{AccountMeta, Instruction};
use sundog_types::{Pubkey, sbpf};

/// The error of a call whose only account is read-only.
fn error(localnet: &Localnet) -> Value {
    let rent = AccountMeta::new_readonly(
        Pubkey::from_str_const("SysvarRent111111111111111111111111111111111"),
        false,
    );
    let instruction = Instruction::new_with_bytes(address(2).parse().expect("an address"), &[], vec![rent]);
    let (params, _) = signed(localnet, 0, &faucet(localnet), &[instruction], false);
    call(localnet, 0, "simulateTransaction", params).expect("a simulation")["value"]["err"].take()
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_fork_applies_its_sources_feature_gates_online_and_from_its_cache() {
    const SMALL: [&str; 3] = ["--instant", "--validators", "1"];
    const GATE: &str = "virtual_address_space_adjustments";
    let directory = tempfile::tempdir().expect("a directory");
    let path = |name: &str| directory.path().join(name);

    // The program stores the first account's data back unchanged, which only the gate forbids.
    let code = [sbpf::load(2, 1, 96), sbpf::store(1, 96, 2), sbpf::set(0, 0), sbpf::EXIT];
    std::fs::write(path("program.so"), sbpf::elf(&code)).expect("a file");
    let [file, cache] = ["program.so", "cache.jsonl"].map(|name| path(name).display().to_string());
    let flags = ["--bpf-program", &address(2), &file, "--activate-feature", GATE];
    let mut source = start(&path("source"), &[&SMALL[..], &flags].concat());
    let refused = json!({"InstructionError": [0, "ReadonlyDataModified"]});
    assert_eq!(error(&source), refused);

    let forking = ["--fork", &url(&source, 0), "--fork-cache", &cache, "--reset"];
    let on_new_fork = |flags: &[&str]| {
        let mut fork = start(&path("fork"), &[&SMALL[..], &forking, flags].concat());
        let error = error(&fork);
        fork.down();
        error
    };
    assert_eq!(on_new_fork(&[]), refused);
    assert_eq!(on_new_fork(&["--deactivate-feature", GATE]), Value::Null);
    source.down();
    assert_eq!(on_new_fork(&[]), refused);
}
