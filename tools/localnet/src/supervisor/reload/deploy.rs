//! Checks a build and writes it with a cheatcode, so that every node switches to it in the same block.

use crate::genesis::{accounts::program, builds::Build};
use anyhow::anyhow;
use serde_json::{Value, json};
use solana_account::Account;
use solana_address::Address;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::mpsc::{RecvTimeoutError, sync_channel},
    time::Duration,
};
use sundog_client::{Client, RequestError, WithContext};
use sundog_console::{Layout, workspace::read_json};
use sundog_rpc::{Commitment, error::INVALID_PARAMS, idl::Idl};
use sundog_storage::files;

/// The largest program takes many blocks. A node gives up much sooner if the cluster has halted.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(300);
const CHECK_INTERVAL: Duration = Duration::from_millis(400);
const PROBE_BYTES: usize = 256;

pub(crate) enum Failure {
    /// Only another file can help.
    Invalid(anyhow::Error),
    /// The same file may succeed later, or on another node.
    Unconfirmed(String),
}

impl From<anyhow::Error> for Failure {
    fn from(why: anyhow::Error) -> Self {
        Self::Invalid(why)
    }
}

impl From<RequestError> for Failure {
    fn from(error: RequestError) -> Self {
        let RequestError::Refused { error, .. } = error else {
            return Self::Unconfirmed(error.to_string());
        };
        let why = error.data.as_str().unwrap_or(&error.message).to_owned();
        if error.code == INVALID_PARAMS {
            Self::Invalid(anyhow!(why))
        } else {
            Self::Unconfirmed(why)
        }
    }
}

/// The first bytes in which a program's genesis code differs from a build. They show a network reset without downloading
/// the program, and tell it from an upgrade by the user.
pub(crate) struct ResetProbe {
    offset: usize,
    /// Empty if the genesis has no code there.
    at_genesis: Vec<u8>,
}

impl ResetProbe {
    /// Whether the program is back at its state in the genesis.
    pub(crate) fn finds_reset(&self, client: &Client, address: &Address) -> Result<bool, Failure> {
        let Some(data) = sundog_cheats::program::data_address(&account(client, address)?) else {
            return Ok(true);
        };
        let start = program::HEADER_BYTES + self.offset;
        let data = client
            .account_slice(&data, Commitment::Confirmed, Some(start..start + PROBE_BYTES))?
            .unwrap_or_default();

        let is_closed = data.lamports == 0;
        Ok(!is_closed && data.data == self.at_genesis)
    }
}

pub(crate) struct Deployer {
    /// The upgradeable loader's accounts in the genesis.
    genesis_programs: BTreeMap<Address, Account>,
    /// The chain's feature gates, which decide what its SVM loads.
    gates: BTreeSet<Address>,
}

impl Deployer {
    pub(crate) fn new(layout: &Layout) -> anyhow::Result<Self> {
        let mut deployer = Self {
            genesis_programs: BTreeMap::new(),
            gates: BTreeSet::new(),
        };
        for (address, account) in files::read_genesis(&layout.genesis())?.accounts {
            if account.owner == solana_sdk_ids::feature::ID {
                deployer.gates.insert(address);
            } else if account.owner == solana_sdk_ids::bpf_loader_upgradeable::ID {
                deployer.genesis_programs.insert(address, account);
            }
        }
        Ok(deployer)
    }

    /// A probe for a build that was deployed, unless the genesis has the same code.
    pub(crate) fn reset_probe(&self, address: &Address, build: &Build) -> Option<ResetProbe> {
        let mut current = program::read_finished(&build.file, &|gate| self.gates.contains(gate)).ok()?;
        let original = self.genesis_code(address).unwrap_or_default();
        current.resize(current.len().max(original.len()), 0);
        if current == original {
            return None;
        }

        let offset = current.iter().zip(original).take_while(|(new, old)| new == old).count();
        let end = original.len().min(offset + PROBE_BYTES);
        Some(ResetProbe {
            offset,
            at_genesis: original[offset..end].to_vec(),
        })
    }

    fn genesis_code(&self, address: &Address) -> Option<&[u8]> {
        let data = sundog_cheats::program::data_address(self.genesis_programs.get(address)?)?;
        self.genesis_programs.get(&data)?.data.get(program::HEADER_BYTES..)
    }

    /// Gives the program this build's code, and returns whether that changed it. It keeps its upgrade authority.
    pub(crate) fn program(&self, client: &Client, address: &Address, build: &Build) -> Result<bool, Failure> {
        let mut elf = program::read_finished(&build.file, &|gate| self.gates.contains(gate))?;
        let deployed = deployed_code(client, address)?;

        // As in an upgrade, zeros replace the end of a longer program.
        elf.resize(elf.len().max(deployed.len()), 0);
        if elf == deployed {
            return Ok(false);
        }

        let authority = build
            .authority
            .filter(|_| deployed.is_empty())
            .map(|authority| authority.to_string());
        let params = json!([address.to_string(), sundog_cheats::to_hex(&elf), 0, authority]);
        cheat(client, "surfnet_writeProgram", params, || {
            Ok(deployed_code(client, address)? == elf)
        })?;
        Ok(true)
    }
}

/// Registers the IDL in this file for a program, and returns whether it is new.
pub(crate) fn idl(client: &Client, address: &Address, file: &Path) -> Result<bool, Failure> {
    let mut json = read_json(file).map_err(|why| invalid_idl(file, why.root_cause()))?;
    if let Some(fields) = json.as_object_mut() {
        fields.insert("address".to_owned(), address.to_string().into());
    }
    let parsed = Idl::parse_strict(json.clone()).map_err(|why| invalid_idl(file, &why))?;

    let is_active = || {
        let active: WithContext<Value> = client.request("surfnet_getActiveIdl", &json!([address.to_string()]))?;
        Ok(active.value == json!(parsed.to_json()))
    };
    if is_active()? {
        return Ok(false);
    }
    cheat(client, "surfnet_registerIdl", json!([json]), is_active)?;
    Ok(true)
}

fn invalid_idl(file: &Path, why: &dyn std::error::Error) -> anyhow::Error {
    anyhow!(
        "{} is not a valid IDL ({why}); rebuild it with `anchor build`",
        file.display()
    )
}

/// Empty if there is no upgradeable program at this address.
fn deployed_code(client: &Client, address: &Address) -> Result<Vec<u8>, Failure> {
    let Some(data) = sundog_cheats::program::data_address(&account(client, address)?) else {
        return Ok(Vec::new());
    };
    Ok(account(client, &data)?
        .data
        .get(program::HEADER_BYTES..)
        .unwrap_or_default()
        .to_vec())
}

fn account(client: &Client, address: &Address) -> Result<Account, Failure> {
    Ok(client.account(address, Commitment::Confirmed)?.unwrap_or_default())
}

/// Calls a cheatcode, and returns as soon as its effect shows. The call itself may wait for finality, which would hold up
/// every further program and IDL for 13 seconds.
fn cheat(
    client: &Client,
    method: &'static str,
    params: Value,
    has_effect: impl Fn() -> Result<bool, Failure>,
) -> Result<(), Failure> {
    let (sender, response) = sync_channel(1);
    let client = client.clone();
    let call = move || drop(sender.send(client.request::<Value>(method, &params)));
    let caller = std::thread::Builder::new().name("cheat".into()).spawn(call);
    caller.map_err(|why| Failure::Unconfirmed(why.to_string()))?;

    loop {
        match response.recv_timeout(CHECK_INTERVAL) {
            Ok(result) => return Ok(result.map(drop)?),
            Err(RecvTimeoutError::Timeout) if has_effect().unwrap_or(false) => return Ok(()),
            Err(RecvTimeoutError::Timeout) => {}
            Err(why) => return Err(Failure::Unconfirmed(why.to_string())),
        }
    }
}
