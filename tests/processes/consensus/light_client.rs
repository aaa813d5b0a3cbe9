//! The light client and state sync against a chain with the same validator keys, and across short epochs.

use crate::support::{
    Localnet, Validator,
    joining::{light, newcomer, roots},
    run, until,
};
use serde_json::json;
use sundog_light::Anchor;
use sundog_storage::files::read_genesis;
use sundog_types::{Hash, Pubkey, Slot};

fn airdrop(localnet: &Localnet) -> String {
    let params = json!([Pubkey::new_from_array([9; 32]).to_string(), 1_000_000_000]);
    localnet
        .call(0, "requestAirdrop", &params)
        .expect("the faucet pays")
        .as_str()
        .expect("base58")
        .to_owned()
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn proofs_and_states_from_another_chain_with_the_same_validators_are_refused() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = |name: &str| directory.path().join(name);
    let mut localnet = Localnet::start(&path("net"), &["--validators", "1", "--slot-ms", "50"]);
    localnet.wait_until_ready();
    let signature = airdrop(&localnet);
    let mut genesis = read_genesis(&path("net/genesis.bin")).expect("a genesis");
    genesis.creation_time += 1;
    std::fs::write(path("other.bin"), genesis.encode()).expect("a file");
    until("it serves a root", || !roots(&localnet, 0).is_empty());

    let printed = light(&localnet, &["checkpoint"]);
    let checkpoint = printed["checkpoint"].as_str().expect("text");
    let (stakes, _) = checkpoint.rsplit_once(',').expect("stakes and an anchor");
    let foreign = format!("{stakes},{}", Anchor::new(Slot::new(5), Hash::default()).checkpoint(0));
    let [own, other] = ["net/genesis.bin", "other.bin"].map(|name| path(name).display().to_string());
    let address = Pubkey::default().to_string();
    for command in [
        &["prove", &signature][..],
        &["follow", "--count", "1"],
        &["balance", &address, "--by", "all-accounts"],
    ] {
        for trust in [["--genesis", &other], ["--checkpoint", &foreign]] {
            let ended = run(&localnet.beside(&[&["light", "--wait", "120"], command, &trust].concat()));
            assert!(
                !ended.status.success() && ended.stdout.is_empty(),
                "{command:?} {trust:?}"
            );
            assert!(ended.stderr.contains("on a different chain"), "{}", ended.stderr);
        }
    }
    for (flag, value, anchored) in [
        ("--genesis", &*own, true),
        ("--checkpoint", checkpoint, true),
        ("--checkpoint", stakes, false),
    ] {
        assert_eq!(
            light(&localnet, &["prove", &signature, "--finalized", flag, value])["anchored"],
            anchored
        );
    }

    let log = Validator::new(&path("joiner"), newcomer(&localnet, &path("joiner"), Some(&foreign)))
        .log()
        .join("\n");
    assert!(
        log.contains("on a different chain") && !log.contains("proven state"),
        "{log}"
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_light_client_follows_short_epochs_and_proves_old_and_new_payments() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(
        directory.path(),
        &["--validators", "1", "--fast", "--slots-per-epoch", "32"],
    );
    localnet.wait_until_ready();
    let old = airdrop(&localnet);
    // The genesis covers five epochs.
    let followed = run(&localnet.beside(&["light", "follow", "--count", "170", "--wait", "120"]));
    assert!(followed.status.success(), "{}", followed.stderr);
    assert!(
        light(&localnet, &["prove", &old])["depth"].as_u64() > Some(0),
        "its own epoch's stakes are gone"
    );
    assert_eq!(
        light(&localnet, &["prove", &airdrop(&localnet), "--finalized"])["anchored"],
        true
    );
}
