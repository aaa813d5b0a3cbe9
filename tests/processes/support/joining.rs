//! What a new node or a light client needs to join a localnet.

use super::{Localnet, run};
use serde_json::Value;
use std::{fs, path::Path};
use sundog_storage::{files::write_keypair, snapshots::root::Root};

/// The command line of a node that has only a key, a place and an entrypoint.
pub(crate) fn flags(directory: &Path, entrypoint: &str) -> Vec<String> {
    let file = |name: &str| directory.join(name).to_str().expect("UTF-8").to_owned();
    let [identity, ledger] = ["identity.json", "ledger"].map(file);
    ["--identity", &identity, "--ledger", &ledger, "--entrypoint", entrypoint]
        .map(str::to_owned)
        .to_vec()
}

/// The flags of a new node that knows an entrypoint by name, and perhaps a checkpoint.
pub(crate) fn newcomer(localnet: &Localnet, directory: &Path, checkpoint: Option<&str>) -> Vec<String> {
    fs::create_dir_all(directory).expect("a directory");
    write_keypair(&directory.join("identity.json"), &solana_keypair::Keypair::new(), true).expect("a file");
    let flags = flags(directory, &format!("localhost:{}", localnet.bound(0).gossip.port()));
    flags
        .into_iter()
        .chain(checkpoint.map(|value| format!("--checkpoint={value}")))
        .collect()
}

pub(crate) fn roots(localnet: &Localnet, node: usize) -> Vec<Root> {
    Root::served_in(&localnet.ledger(node).join("snapshots"))
}

pub(crate) fn light(localnet: &Localnet, words: &[&str]) -> Value {
    let ended = run(&localnet.beside(&[&["light", "--json", "--wait", "120"], words].concat()));
    serde_json::from_str(&ended.stdout).unwrap_or_else(|_| panic!("{words:?}: {}", ended.stderr))
}
