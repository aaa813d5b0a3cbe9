//! `simulateBundle`, as the RPC nodes of Jito's validator serve it.

use super::{TRANSACTIONS_MAX, decode, follows_surfpool, sanitize_and_simulate, verify_signatures};
use crate::{
    budget::Charge,
    chain::{BankView, Chain},
    commitment::Commitment,
    encoding::{
        accounts::{absent_account, encode_account},
        wire::DecodedTransaction,
    },
    error::RpcError,
    methods::{
        send::{preflight_bank, simulation_result},
        to_json, write_with_context,
    },
    params::{Params, parse_addresses},
    text::Writer,
};
use serde::Deserialize;
use serde_json::{Value, json};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_rpc_client_types::{
    config::{
        CommitmentConfig, RpcSimulateTransactionAccountsConfig as AccountsConfig, UiAccountEncoding,
        UiTransactionEncoding,
    },
    response::RpcBlockhash,
};
use std::{collections::BTreeMap, sync::Arc};
use sundog_types::{Pubkey, compact::CompactCollect};

/// The most transactions that Jito's validator simulates together.
pub(crate) const SIMULATED_MAX: usize = 20;
/// The most accounts that are shown before or after one transaction: as many as it can name.
const ACCOUNTS_MAX: usize = 256;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Request {
    encoded_transactions: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Config {
    pre_execution_accounts_configs: Vec<Option<AccountsConfig>>,
    post_execution_accounts_configs: Vec<Option<AccountsConfig>>,
    transaction_encoding: Option<UiTransactionEncoding>,
    simulation_bank: Option<SimulationBank>,
    skip_sig_verify: bool,
    replace_recent_blockhash: bool,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase")]
enum SimulationBank {
    Commitment(CommitmentConfig),
    Slot(u64),
    Tip,
}

/// The accounts between two transactions of the bundle.
struct Accounts<'a> {
    bank: &'a dyn BankView,
    touched: BTreeMap<Pubkey, AccountSharedData>,
    held: Charge,
}

/// `simulateBundle`
pub(crate) fn simulate_bundle(chain: &dyn Chain, mut params: Params, answer: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 2)?;
    let is_surfpool = follows_surfpool(chain);
    let needs_lists = params.is_object(1) && !is_surfpool;
    let texts = params.take::<Request>(0)?.encoded_transactions;
    let config: Config = params.config(1)?;
    config.check(texts.len(), needs_lists)?;

    let max = if is_surfpool { TRANSACTIONS_MAX } else { SIMULATED_MAX };
    let mut bundle = decode(chain, &texts, UiTransactionEncoding::Base64, max)?;
    let bank = bank_of(chain, config.simulation_bank, &bundle)?;
    let replacement = config
        .replace_recent_blockhash
        .then(|| replace_blockhashes(&*bank, &mut bundle));
    let simulations = sanitize_and_simulate(&*bank, &bundle)?;
    if !config.skip_sig_verify {
        verify_signatures(chain, &bundle)?;
    }

    let mut accounts = Accounts {
        bank: &*bank,
        touched: BTreeMap::new(),
        held: answer.borrow(0)?,
    };
    let mut summary = json!("succeeded");
    let mut results = Vec::new();
    for (index, (decoded, simulation)) in bundle.iter().zip(&simulations).enumerate() {
        let mut result = to_json(simulation_result(simulation, decoded, None))?;
        result["replacementBlockhash"] = to_json(&replacement)?;
        result["preExecutionAccounts"] = accounts.show(&config.pre_execution_accounts_configs, index)?;
        accounts.touched.extend(simulation.accounts.iter().cloned());
        result["postExecutionAccounts"] = accounts.show(&config.post_execution_accounts_configs, index)?;
        results.push(result);

        if let Some(error) = simulation.error() {
            let signature = decoded.transaction.signatures[0];
            let error = json!({ "TransactionFailure": [signature.as_ref(), error.to_string()] });
            summary = json!({ "failed": { "error": error, "tx_signature": signature.to_string() } });
            break;
        }
    }

    let value = [("summary", summary), ("transactionResults", results.into())]
        .into_iter()
        .collect_map();
    write_with_context(chain, bank.slot().get(), answer, |answer| answer.json(&value))
}

impl Config {
    fn check(&self, transactions: usize, needs_lists: bool) -> Result<(), RpcError> {
        let lists = [
            &self.pre_execution_accounts_configs,
            &self.post_execution_accounts_configs,
        ];
        let mut encodings = lists
            .into_iter()
            .flatten()
            .flatten()
            .filter_map(|wanted| wanted.encoding);

        let problem = if lists
            .iter()
            .any(|list| list.len() != transactions && (needs_lists || !list.is_empty()))
        {
            "preExecutionAccountsConfigs and postExecutionAccountsConfigs must be equal in length to the number of \
             transactions; use null for a transaction whose accounts you do not need"
        } else if encodings.any(|encoding| encoding != UiAccountEncoding::Base64) {
            "Base64 is the only supported encoding for pre/post-execution accounts"
        } else if self
            .transaction_encoding
            .is_some_and(|encoding| encoding != UiTransactionEncoding::Base64)
        {
            "Base64 is the only supported encoding for transactions in simulateBundle"
        } else if self.replace_recent_blockhash && !self.skip_sig_verify {
            "replaceRecentBlockhash requires skipSigVerify=true"
        } else {
            return Ok(());
        };
        Err(RpcError::invalid_params(problem))
    }
}

impl Accounts<'_> {
    /// The accounts that are wanted for one transaction. A missing one is shown as empty, as Jito's clients expect.
    fn show(&mut self, configs: &[Option<AccountsConfig>], index: usize) -> Result<Value, RpcError> {
        let Some(Some(wanted)) = configs.get(index) else {
            return Ok(Value::Null);
        };
        let mut shown = Vec::new();
        for address in parse_addresses(&wanted.addresses, ACCOUNTS_MAX)? {
            let account = match self.touched.get(&address) {
                Some(account) => Some(account.clone()),
                None => self.bank.account(&address)?,
            };
            let account = account
                .filter(|account| account.lamports() > 0)
                .unwrap_or_else(absent_account);
            if !self.held.grow(account.data().len().div_ceil(3) * 4) {
                return Err(RpcError::over_budget());
            }
            shown.push(to_json(encode_account(
                self.bank,
                (&address, &account),
                UiAccountEncoding::Base64,
            )?)?);
        }
        Ok(shown.into())
    }
}

fn bank_of(
    chain: &dyn Chain,
    wanted: Option<SimulationBank>,
    bundle: &[DecodedTransaction],
) -> Result<Arc<dyn BankView>, RpcError> {
    let commitment = match wanted {
        None => Commitment::Confirmed,
        Some(SimulationBank::Tip) => Commitment::Processed,
        Some(SimulationBank::Commitment(config)) => Commitment::of(Some(config)),
        Some(SimulationBank::Slot(slot)) => {
            let banks = [Commitment::Processed, Commitment::Confirmed, Commitment::Finalized].map(|at| chain.bank(at));
            let missing = format!("bank not found for slot {slot}; use the latest slot at any commitment, or \"tip\"");
            return banks
                .into_iter()
                .find(|bank| bank.slot().get() == slot)
                .ok_or(RpcError::invalid_params(missing));
        }
    };

    // Any of the transactions may need a newer block than the one before it.
    let mut bank = chain.bank(commitment);
    for decoded in bundle {
        bank = preflight_bank(chain, &decoded.transaction, commitment, None)?;
    }
    Ok(bank)
}

fn replace_blockhashes(bank: &dyn BankView, bundle: &mut [DecodedTransaction]) -> RpcBlockhash {
    let latest = bank.latest_blockhash();
    for decoded in bundle {
        decoded.transaction.message.set_recent_blockhash(latest.hash);
    }
    RpcBlockhash {
        blockhash: latest.hash.to_string(),
        last_valid_block_height: latest.last_valid_block_height,
    }
}
