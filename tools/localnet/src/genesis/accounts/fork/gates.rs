//! Asks a fork's source which feature gates are active there.

use super::{Deadline, reworded};
use crate::flags::cluster_url::resolved;
use crate::genesis::accounts::{
    download::{Download, decode_remote},
    remote::{Connection, Console, Remote},
};
use anyhow::{Context as _, anyhow, ensure};
use serde_json::json;
use solana_address::Address;
use solana_sdk_ids::feature;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    time::Duration,
};
use sundog_runtime::{
    Rules,
    rules::{Support, activation},
};

/// A gate's account has nine bytes. This leaves room for other accounts at the addresses of inactive gates.
const DOWNLOAD_BYTES_MAX: usize = 32 << 20;
/// The most active gates that no rules of ours know. A release adds a few dozen, so a longer list is not believed.
const UNKNOWN_GATES_MAX: usize = 256;
/// How long a start waits for the list of all gates. A provider without an index has to search every account.
const LISTING_TIMEOUT: Duration = Duration::from_secs(3);

/// Why a new fork may not know its source's present gates. No text contains a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum GateDoubt {
    /// The request failed, for this reason.
    Failed(String),
    /// The source shows no active gate. Every real cluster has some, so it only serves chosen accounts.
    NoAccounts,
    /// This pinned cache began without the source's gates.
    NotPinned(PathBuf),
    /// The source may run a newer release, and did not list its gates, for this reason.
    Unlisted(String),
}

/// The source's active gates, if it told them, and what remains in doubt.
pub(super) fn ask(connection: &Connection) -> (Option<BTreeSet<Address>>, Option<GateDoubt>) {
    let deadline = Deadline::from_now();
    let mut active = match known_gates(Remote::over(connection, &deadline)) {
        Ok(active) if active.is_empty() => return (None, Some(GateDoubt::NoAccounts)),
        Ok(active) => active,
        Err(why) => return (None, Some(GateDoubt::Failed(reworded(&why)))),
    };

    match unknown_gates(&Remote::over(connection, &deadline).with_timeout(LISTING_TIMEOUT)) {
        Ok(unknown) => {
            active.extend(unknown);
            (Some(active), None)
        }
        Err(why) => (Some(active), Some(GateDoubt::Unlisted(reworded(&why)))),
    }
}

/// The gates whose state can differ between a source and its fork. Without the permanent ones, they fit one call.
fn switchable_gates() -> Vec<Address> {
    let rules = Rules::default();
    let current = rules.gates().iter().filter(|gate| gate.support != Support::Permanent);
    let retired = Rules::V3_1.gates().iter().filter(|gate| rules.gate(&gate.id).is_none());
    current.chain(retired).map(|gate| gate.id).collect()
}

/// The active gates among those whose addresses we know.
fn known_gates(remote: Remote<'_>) -> anyhow::Result<BTreeSet<Address>> {
    // The marker goes first and alone, so that a source that cannot deliver one account is not asked for a hundred.
    let mut download = Download::new(remote, DOWNLOAD_BYTES_MAX);
    download.fetch(&[Rules::MARKER])?;
    download.fetch(&switchable_gates())?;

    // Anyone can send lamports to the address of an inactive gate, so `activation` also checks the owner.
    let active = download
        .accounts
        .into_iter()
        .filter(|(_, account)| activation(account).is_some());
    Ok(active.map(|(address, _)| address).collect())
}

/// The active gates that no rules of ours know.
///
/// Anyone can create an account of the feature program, but only a validator that knows the gate writes a slot into it.
fn unknown_gates(remote: &Remote<'_>) -> anyhow::Result<BTreeSet<Address>> {
    const OURS: [Rules; 2] = [Rules::V4_4, Rules::V3_1];

    // A scan is expensive, and a release that we know has no other gates. Any other response needs the scan.
    let feature_set = remote
        .call_once("getVersion", &json!([]))
        .ok()
        .and_then(|found| found["feature-set"].as_u64());
    if OURS.iter().any(|rules| feature_set == Some(rules.feature_set().into())) {
        return Ok(BTreeSet::new());
    }

    let mut unknown = scan(remote)?;
    unknown.retain(|address, _| OURS.iter().all(|rules| rules.gate(address).is_none()));
    ensure!(
        unknown.len() <= UNKNOWN_GATES_MAX,
        "it claims more than {UNKNOWN_GATES_MAX} of them"
    );
    Ok(unknown.into_keys().collect())
}

/// The activation slot of every active gate of a cluster. `url` is anything that `--url` takes.
///
/// # Errors
/// If the cluster does not list them. The message contains no secret.
pub fn activation_slots(url: &str) -> anyhow::Result<BTreeMap<Address, u64>> {
    let console = Console::default();
    let remote = Remote::new(&resolved(url)?, &console)?;

    // This call's error says what is wrong with a URL.
    remote.call("getVersion", &json!([]))?;
    scan(&remote)
}

fn scan(remote: &Remote<'_>) -> anyhow::Result<BTreeMap<Address, u64>> {
    let config = json!({"encoding": "base64", "commitment": "confirmed"});
    let scan = remote.call_once("getProgramAccounts", &json!([feature::ID.to_string(), config]));
    // The failure's own remedy would blame a URL that works.
    let mut result = scan.map_err(|failure| match failure.reason() {
        reason if reason.is_empty() => anyhow!("getProgramAccounts got no usable response"),
        reason => anyhow!("getProgramAccounts was refused ({reason})"),
    })?;

    let mut slots = BTreeMap::new();
    for row in result
        .as_array_mut()
        .context("its response is not a list of accounts")?
    {
        let address = row["pubkey"].as_str().and_then(|text| text.parse::<Address>().ok());
        let account = row
            .get_mut("account")
            .and_then(|account| decode_remote(account.take()).ok());
        let (address, account) = address.zip(account).context("its response has an invalid account")?;

        slots.extend(activation(&account).map(|slot| (address, slot)));
    }
    Ok(slots)
}
