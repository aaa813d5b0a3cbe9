//! `sundog ledger diff`: which accounts two nodes have differently after a slot.

use crate::query::member::{awake, directory};
use crate::query::slots::SlotReader;
use anyhow::{Context as _, bail};
use clap::Args;
use serde::Serialize;
use sha2::{Digest as _, Sha256};
use solana_account::Account;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};
use sundog_client::Client;
use sundog_console::{
    Layout,
    cluster::{Cluster, ClusterNode},
};
use sundog_rpc::Commitment;
use sundog_shell::run::written::{Written, WrittenAccount};
use sundog_terminal::{
    say, say_json,
    screen::Screen,
    table::{Column, Table},
};
use sundog_types::{Hash, Slot};

/// Accounts that a node is asked for at once.
const ASKED_MAX: usize = 100;

/// Arguments of `sundog ledger diff`.
#[derive(Args)]
#[command(
    after_help = "`sundog localnet status` shows the first slot at which a node diverged from the others.
A node keeps the account writes of its last 512 blocks. An Agave node reports only its current accounts.

Examples:
  sundog ledger diff 118 node-0 node-2
  sundog ledger diff 118 0 2 --json"
)]
pub(crate) struct DiffArgs {
    /// The slot.
    slot: u64,
    /// A localnet node, by name or number.
    one: String,
    /// The node to compare it with.
    other: String,
    /// The localnet's directory. Default: the nearest localnet, here or above.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// An account that differs, or that only one of the nodes wrote.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct Difference {
    address: String,
    /// What it is, if the localnet knows.
    name: Option<String>,
    one: Option<WrittenAccount>,
    other: Option<WrittenAccount>,
}

/// The result.
#[derive(Debug, Serialize)]
struct Report {
    slot: u64,
    /// The bank hashes; absent for a node that does not tell.
    bank_hashes: [Option<String>; 2],
    /// What there is to say about them.
    remark: String,
    accounts: Vec<Difference>,
}

pub(crate) fn run(args: &DiffArgs) -> anyhow::Result<()> {
    let dir = directory(args.dir.as_deref());
    let cluster = Cluster::read(&Layout::new(&dir).cluster())?;
    let [one, other] = [&args.one, &args.other].map(|node| awake(&cluster, &dir, node));
    let (one, other) = (one?, other?);
    if one.name == other.name {
        bail!("both are {}; specify two different nodes", one.name);
    }

    // A node that has diverged may have missed a time travel.
    let [first, second] = [one, other].map(|node| SlotReader::of_node(&Client::new(&node.rpc)));
    let slot = std::cmp::max_by_key(first?, second?, |reader| reader.numbering.rpc_slot(reader.tip)).read(args.slot);
    let report = match (of(one, slot)?, of(other, slot)?) {
        (Some(one), Some(other)) => between(&one, &other),
        (Some(known), None) => beside(&known, &now(other, &known)?),
        (None, Some(known)) => beside(&known, &now(one, &known)?).turned(),
        (None, None) => {
            bail!(
                "{} and {} both run Agave, which does not report per-slot writes; choose another node",
                one.name,
                other.name
            )
        }
    };
    let report = report.named(&cluster);
    if args.json {
        say_json(&report);
    } else {
        say(page(&report, [&one.name, &other.name], Screen::now().columns()));
    }
    Ok(())
}

/// What a node wrote in a slot. `None` for a client that does not tell.
fn of(node: &ClusterNode, slot: Slot) -> anyhow::Result<Option<Written>> {
    if node.client.is_some() {
        return Ok(None);
    }
    let url = node.metrics.replace("/metrics", &format!("/accounts/{slot}"));
    match Client::new(&url).page(&url)? {
        (200, text) => Ok(Some(
            serde_json::from_str(&text).context("the node returned an unexpected response")?,
        )),
        (_, text) => bail!("{}: {}", node.name, text.trim_end()),
    }
}

/// The accounts that another node wrote as this one has them now.
fn now(node: &ClusterNode, known: &Written) -> anyhow::Result<BTreeMap<String, WrittenAccount>> {
    let client = Client::new(&node.rpc);
    let mut found = BTreeMap::new();
    for some in known.accounts.chunks(ASKED_MAX) {
        let addresses: Vec<&str> = some.iter().map(|account| account.address.as_str()).collect();
        for (address, account) in addresses
            .iter()
            .zip(client.accounts(&addresses, Commitment::Processed)?)
        {
            found.extend(account.map(|account| ((*address).to_owned(), summarize(address, &account))));
        }
    }
    Ok(found)
}

fn summarize(address: &str, account: &Account) -> WrittenAccount {
    WrittenAccount {
        address: address.to_owned(),
        lamports: account.lamports,
        owner: account.owner.to_string(),
        executable: account.executable,
        data_length: account.data.len(),
        data_hash: Hash::new_from_array(Sha256::digest(&account.data).into()).to_string(),
    }
}

/// Compares what two nodes wrote in a slot.
fn between(one: &Written, other: &Written) -> Report {
    let remark = if one.bank_hash == other.bank_hash {
        "both have the same state after this slot"
    } else if one.parent_hash != other.parent_hash {
        "they diverged before this slot; try an earlier one"
    } else {
        "they diverge at this slot"
    };
    let by_address = |written: &Written| -> BTreeMap<String, WrittenAccount> {
        written
            .accounts
            .iter()
            .map(|account| (account.address.clone(), account.clone()))
            .collect()
    };
    Report {
        slot: one.slot,
        bank_hashes: [Some(one.bank_hash.clone()), Some(other.bank_hash.clone())],
        remark: remark.to_owned(),
        accounts: differences(&by_address(one), &by_address(other)),
    }
}

/// Compares what a node wrote in a slot with the accounts of another one as they are now.
fn beside(known: &Written, now: &BTreeMap<String, WrittenAccount>) -> Report {
    let then = known
        .accounts
        .iter()
        .map(|account| (account.address.clone(), account.clone()))
        .collect();
    Report {
        slot: known.slot,
        bank_hashes: [Some(known.bank_hash.clone()), None],
        remark: "an Agave node reports only its current accounts, so later writes also show up as differences"
            .to_owned(),
        accounts: differences(&then, now),
    }
}

fn differences(one: &BTreeMap<String, WrittenAccount>, other: &BTreeMap<String, WrittenAccount>) -> Vec<Difference> {
    let addresses: BTreeSet<&String> = one.keys().chain(other.keys()).collect();
    let difference = |address: &String| {
        let (one, other) = (one.get(address).cloned(), other.get(address).cloned());
        (one != other).then(|| Difference {
            address: address.clone(),
            name: None,
            one,
            other,
        })
    };
    addresses.into_iter().filter_map(difference).collect()
}

impl Report {
    /// The same with the nodes in the other order.
    fn turned(mut self) -> Self {
        self.bank_hashes.reverse();
        self.accounts
            .iter_mut()
            .for_each(|account| std::mem::swap(&mut account.one, &mut account.other));
        self
    }

    /// Names the accounts of the localnet's nodes.
    fn named(mut self, cluster: &Cluster) -> Self {
        for account in &mut self.accounts {
            account.name = cluster.nodes.iter().find_map(|node| {
                if node.identity == account.address {
                    Some(format!("identity of {}", node.name))
                } else {
                    (node.vote_account.as_ref() == Some(&account.address))
                        .then(|| format!("vote account of {}", node.name))
                }
            });
        }
        self
    }
}

const HEAD: [Column; 4] = [
    Column::left("account", 0),
    Column::left("what", 1),
    Column::left("", 0),
    Column::left("", 0),
];

fn page(report: &Report, names: [&str; 2], columns: usize) -> String {
    let hash = |at: usize| report.bank_hashes[at].as_deref().unwrap_or("(unknown)");
    let mut lines = vec![format!("slot {}: {}", report.slot, report.remark)];
    lines.extend([0, 1].map(|at| format!("{}  bank hash {}", names[at], hash(at))));
    let rows = report.accounts.iter().flat_map(rows).collect::<Vec<_>>();
    if !rows.is_empty() {
        let head = ["account", "what", names[0], names[1]].map(str::to_owned);
        let mut table = Table::new(HEAD, std::iter::once(head).chain(rows).collect()).lines(columns);
        lines.extend(table.drain(1..));
    }
    lines.join("\n")
}

/// The fields that are compared.
const FIELDS: [&str; 4] = ["lamports", "owner", "executable", "data"];

/// The fields of an account, for people.
fn fields(account: Option<&WrittenAccount>) -> [String; 4] {
    let Some(account) = account else {
        return FIELDS.map(|_| "not written".to_owned());
    };
    let data = format!("{} bytes, {:.8}…", account.data_length, account.data_hash);
    [
        account.lamports.to_string(),
        account.owner.clone(),
        account.executable.to_string(),
        data,
    ]
}

/// A line for each field that differs.
fn rows(difference: &Difference) -> Vec<[String; 4]> {
    let Difference {
        address,
        name,
        one,
        other,
    } = difference;
    let account = name
        .as_ref()
        .map_or_else(|| address.clone(), |name| format!("{address} ({name})"));
    let both = fields(one.as_ref()).into_iter().zip(fields(other.as_ref()));
    let differing = FIELDS.into_iter().zip(both).filter(|(_, (one, other))| one != other);
    differing
        .map(|(field, (one, other))| [account.clone(), field.to_owned(), one, other])
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(address: &str, lamports: u64) -> WrittenAccount {
        let (owner, data_hash) = ("Vote111".to_owned(), "abcdefghijk".to_owned());
        WrittenAccount {
            address: address.to_owned(),
            lamports,
            owner,
            executable: false,
            data_length: 7,
            data_hash,
        }
    }

    fn written(hash: &str, parent: &str, accounts: &[(&str, u64)]) -> Written {
        Written {
            slot: 118,
            bank_hash: hash.to_owned(),
            parent_hash: parent.to_owned(),
            accounts: accounts
                .iter()
                .map(|(address, lamports)| account(address, *lamports))
                .collect(),
            left_out: 0,
        }
    }

    #[test]
    fn what_differs_is_named_field_by_field() {
        let one = written("H1", "P", &[("Aaa", 5), ("Bbb", 6)]);
        let other = written("H2", "P", &[("Aaa", 5), ("Bbb", 7), ("Ccc", 1)]);
        let text = page(&between(&one, &other), ["node-0", "node-2"], usize::MAX);
        let expected = "\
slot 118: they diverge at this slot
node-0  bank hash H1
node-2  bank hash H2
account  what        node-0       node-2
Bbb      lamports    6            7
Ccc      lamports    not written  1
Ccc      owner       not written  Vote111
Ccc      executable  not written  false
Ccc      data        not written  7 bytes, abcdefgh…";
        assert_eq!(text, expected, "\n{text}");
    }

    #[test]
    fn equal_states_and_earlier_differences_are_said() {
        let one = written("H1", "P", &[("Aaa", 5)]);
        assert!(between(&one, &one).remark.contains("same state"));
        assert!(between(&one, &written("H2", "Q", &[])).remark.contains("earlier"));
        let now = BTreeMap::from([("Aaa".to_owned(), account("Aaa", 9))]);
        let turned = beside(&one, &now).turned();
        assert_eq!(turned.bank_hashes, [None, Some("H1".to_owned())]);
        assert_eq!(turned.accounts[0].one.as_ref().map(|account| account.lamports), Some(9));
    }
}
