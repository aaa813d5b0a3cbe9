//! Tests of the whole way from flags to a localnet's directory, without starting nodes.

mod cloning;
mod directories;
mod examples;
mod fork_gates;
mod forks;
mod mainnet;
mod options;

use crate::{
    StartArgs, directory,
    flags::{Flag, Persona, environment::Environment},
    genesis::plan::{Plan, tests::parsed},
    spec::{LocalnetSpec, RunSpec},
};
use serde_json::{Value, json};
use solana_account::Account;
use solana_account_decoder::{UiAccountEncoding, encode_ui_account};
use solana_address::Address;
use std::path::Path;
use sundog_console::{
    Interrupt,
    cluster::{Cluster, ClusterNode},
    control,
};

pub(crate) fn in_directory(directory: &Path, line: &[&str]) -> Result<StartArgs, String> {
    Ok(StartArgs {
        dir: Some(directory.to_owned()),
        ..parsed(line)?
    })
}

/// Takes a start as far as a prepared directory.
pub(crate) fn prepare(args: StartArgs, notify: &dyn Fn(&str)) -> anyhow::Result<(Plan, RunSpec)> {
    let LocalnetSpec { chain, run, .. } = LocalnetSpec::resolve(args, &Environment::default(), &Interrupt::default())?;
    run.notices.iter().for_each(|line| notify(line));
    let plan = directory::prepare(&directory::claim(&run.layout, &Interrupt::default())?, chain, notify)?;
    Ok((plan, run))
}

/// Writes the files of a localnet that serves RPC on port 21300.
pub(crate) fn pretend_running(run: &RunSpec) {
    control::listen(&run.layout, control::token(), run.fingerprints.clone()).expect("a port");
    let node = ClusterNode {
        rpc: "http://127.0.0.1:21300".to_owned(),
        ..ClusterNode::default()
    };
    let cluster = Cluster {
        nodes: vec![node],
        ..Cluster::default()
    };
    sundog_storage::files::write_json(&run.layout.cluster(), &cluster).expect("written");
}

const fn address(number: u8) -> Address {
    Address::new_from_array([number; 32])
}

fn encoded(account: &Account) -> Value {
    json!(encode_ui_account(
        &Address::default(),
        account,
        UiAccountEncoding::Base64,
        None,
        None
    ))
}
