//! Cheatcodes. Each write is read back once, after it has been measured.

use super::{Case, Session, check, confirmed, length};
use crate::api::{
    meter::Cost,
    sender::WALLET_LAMPORTS,
    target::NotServed,
    workload::{TOKEN, TOKEN_ACCOUNT_BYTES, Workload},
};
use anyhow::ensure;
use serde_json::{Value, json};
use solana_sdk_ids::bpf_loader_upgradeable as loader;
use spl_token_2022_interface::{
    extension::{
        BaseStateWithExtensionsMut as _, ExtensionType, StateWithExtensionsMut,
        confidential_transfer::ConfidentialTransferAccount,
    },
    state::{Account, AccountState},
};
use sundog_cheats::{to_hex, token::TOKEN_2022};
use sundog_client::Client;
use sundog_rpc::Commitment;
use sundog_types::Pubkey;

const SET_ACCOUNT: &str = "surfnet_setAccount";
const WRITE_PROGRAM: &str = "surfnet_writeProgram";
const REGISTER_IDL: &str = "surfnet_registerIdl";
const BATCH: u64 = 100;
const PROGRAM_BYTES: u64 = 500_000;
/// Beyond this, a state does not fit into one response.
const EXPORTED_ACCOUNTS_MAX: u64 = 200_000;

pub(super) fn cases() -> Vec<Case> {
    [reads(), accounts(), programs(), settings(), chain()]
        .into_iter()
        .flatten()
        .collect()
}

fn is_done(result: &Value) -> bool {
    result["context"]["slot"].is_u64()
}

fn reads() -> Vec<Case> {
    vec![
        Case::bare("surfnet_getSurfnetInfo", |result| {
            result["value"]["runbookExecutions"].is_array()
        }),
        Case::new("surfnet_exportSnapshot", "per 1,000 accounts", |session, method| {
            let accounts = session.workload.accounts;
            if accounts > EXPORTED_ACCOUNTS_MAX {
                return Err(NotServed.into());
            }
            let exported = |result: &Value| result["value"].as_object().map_or(0, serde_json::Map::len);
            let cost = session.repeat(method, &json!([]), &|result| exported(result) as u64 >= accounts)?;
            Ok(cost.per(1_000, accounts as usize))
        }),
        Case::call(
            "surfnet_deriveConfidentialKeys",
            "",
            |chain| json!([chain.history[0]]),
            |result| result["value"]["aesKey"].is_string(),
        ),
        Case::new("surfnet_getConfidentialBalance", "", |session, method| {
            let mut keys = session.call("surfnet_deriveConfidentialKeys", &json!([session.workload.history[0]]))?;
            let address = session.workload.address("confidential", 0).to_string();
            let account = json!({"data": to_hex(confidential_account()?), "owner": TOKEN_2022.to_string()});
            session.call(SET_ACCOUNT, &json!([address, account]))?;

            let params = json!([address, {"elgamalSecretKey": keys["value"]["elgamalSecretKey"].take()}]);
            session.repeat(method, &params, &|result| result["value"]["pending"] == 0)
        }),
    ]
}

fn accounts() -> Vec<Case> {
    vec![
        Case::new(SET_ACCOUNT, "", |session, method| {
            let cost = write(session, method, &|chain, number| funded(chain, "set", number))?;
            has_lamports(session, &session.workload.address("set", 1), WALLET_LAMPORTS)?;
            Ok(cost)
        }),
        Case::new(SET_ACCOUNT, "each in a batch of 100", |session, method| {
            let cost = session.repeat_with(&mut |client, chain, number| {
                let numbers = number * BATCH..(number + 1) * BATCH;
                let calls = Vec::from_iter(numbers.map(|number| funded(chain, "batch", number)));
                ensure!(
                    client.call_each(method, &calls)? == [true; BATCH as usize],
                    "a call failed"
                );
                Ok(())
            })?;
            has_lamports(
                session,
                &session.workload.address("batch", 2 * BATCH - 1),
                WALLET_LAMPORTS,
            )?;
            Ok(cost.per(1, BATCH as usize))
        }),
        Case::new("surfnet_setTokenAccount", "", |session, method| {
            let owner = session.workload.address("holder", 0).to_string();
            let mint = session.workload.common_mint.to_string();
            let cost = write(session, method, &|_, number| json!([owner, mint, {"amount": number}]))?;

            let config = json!({"commitment": "confirmed", "encoding": "base64"});
            let held = session.call(
                "getTokenAccountsByOwner",
                &json!([owner, {"programId": TOKEN.to_string()}, config]),
            )?;
            check(&held, &|held| {
                held["value"][0]["account"]["space"] == TOKEN_ACCOUNT_BYTES
            })?;
            Ok(cost)
        }),
        Case::new("surfnet_setMint", "", |session, method| {
            let mint = session.workload.address("mint", 0).to_string();
            let cost = write(
                session,
                method,
                &|_, number| json!([mint, {"decimals": 6, "supply": number}]),
            )?;

            let supply = session.call("getTokenSupply", &json!([mint, {"commitment": "confirmed"}]))?;
            check(&supply, &|supply| supply["value"]["decimals"] == 6)?;
            Ok(cost)
        }),
        Case::new("surfnet_resetAccount", "", |session, method| {
            session.call(SET_ACCOUNT, &funded(&session.workload, "reset", 1))?;
            let cost = write(session, method, &|chain, number| {
                json!([chain.address("reset", number).to_string()])
            })?;
            has_lamports(session, &session.workload.address("reset", 1), 0)?;
            Ok(cost)
        }),
    ]
}

fn programs() -> Vec<Case> {
    vec![
        Case::new(WRITE_PROGRAM, "500 kB", |session, method| {
            let words = (0..PROGRAM_BYTES / 32).map(|word| session.workload.address("code", word / 4).to_bytes());
            let code = to_hex(Vec::from_iter(words.flatten()));
            let program = session.workload.address("written", 0);
            let cost = session.repeat(method, &json!([program.to_string(), code, 0]), &is_done)?;
            is_program(session, &program)?;
            Ok(cost)
        }),
        Case::new("surfnet_setProgramAuthority", "", |session, method| {
            let program = small_program(session)?;
            write(session, method, &|chain, number| {
                json!([program, chain.address("authority", number).to_string()])
            })
        }),
        Case::new("surfnet_cloneProgramAccount", "", |session, method| {
            let copy = session.workload.address("copy", 0);
            let cost = session.repeat(method, &json!([small_program(session)?, copy.to_string()]), &is_done)?;
            is_program(session, &copy)?;
            Ok(cost)
        }),
        Case::call(REGISTER_IDL, "", |chain| json!([idl(chain), 0]), is_done),
        Case::new("surfnet_getActiveIdl", "", |session, method| {
            session.call(REGISTER_IDL, &json!([idl(&session.workload), 0]))?;
            let params = json!([session.workload.program.to_string()]);
            session.repeat(method, &params, &|result| {
                result["value"]["metadata"]["name"] == "bench"
            })
        }),
    ]
}

/// Cheatcodes that configure a node, and change no account.
fn settings() -> Vec<Case> {
    fn watched(chain: &Workload) -> Value {
        json!([chain.address("source", 0).to_string()])
    }
    let switch = |method: &str| {
        Case::new(method, "with its opposite", |session, _| {
            let params = json!([["surfnet_pauseClock"]]);
            session.meter.repeat(&mut || {
                check(&session.call("surfnet_disableCheatcode", &params)?, &is_done)?;
                check(&session.call("surfnet_enableCheatcode", &params)?, &is_done)
            })
        })
    };
    vec![
        switch("surfnet_disableCheatcode"),
        switch("surfnet_enableCheatcode"),
        Case::call("surfnet_offlineAccount", "", watched, is_done),
        Case::call("surfnet_streamAccount", "", watched, is_done),
        Case::call(
            "surfnet_streamAccounts",
            "",
            |chain| json!([[{"pubkey": watched(chain)[0]}]]),
            is_done,
        ),
        Case::new("surfnet_getStreamedAccounts", "", |session, method| {
            session.call("surfnet_streamAccount", &watched(&session.workload))?;
            session.repeat(method, &json!([]), &|result| length(&result["value"]["accounts"]) > 0)
        }),
    ]
}

/// Cheatcodes that change the whole chain.
fn chain() -> Vec<Case> {
    let is_epoch_info = |result: &Value| result["absoluteSlot"].is_u64();
    vec![
        Case::new("surfnet_pauseClock", "", move |session, method| {
            let cost = session.repeat(method, &json!([]), &is_epoch_info);
            session.call("surfnet_resumeClock", &json!([]))?;
            cost
        }),
        Case::bare("surfnet_resumeClock", is_epoch_info),
        Case::new("surfnet_timeTravel", "one epoch", |session, method| {
            let first = session.target.client.epoch_info(Commitment::Confirmed)?.epoch + 1;
            session.repeat_with(&mut |client, _, number| {
                let result = client.call(method, &json!([{"absoluteEpoch": first + number}]))?;
                check(&result, &|result| result["epoch"] == first + number)
            })
        }),
        // These two cannot be undone, so they spare peers.
        Case::new("sundog_activateFeature", "", |session, method| {
            session.target.localnet()?;
            session.repeat(method, &json!(["reduce_slot_time_to_350ms"]), &is_done)
        }),
        Case::new("surfnet_resetNetwork", "per 1,000 accounts", |session, method| {
            session.target.localnet()?;
            let cost = session
                .meter
                .once(&mut || check(&session.call(method, &json!([]))?, &is_done))?;
            has_lamports(session, &session.workload.payer(), 0)?;
            Ok(cost.per(1_000, session.workload.accounts as usize))
        }),
    ]
}

/// Measures a cheatcode whose parameters differ each time.
fn write(session: &mut Session, method: &str, params: &dyn Fn(&Workload, u64) -> Value) -> anyhow::Result<Cost> {
    session.repeat_with(&mut |client: &Client, chain, number| {
        check(&client.call(method, &params(chain, number))?, &is_done)
    })
}

fn funded(chain: &Workload, purpose: &str, number: u64) -> Value {
    json!([chain.address(purpose, number).to_string(), {"lamports": WALLET_LAMPORTS}])
}

fn has_lamports(session: &Session, address: &Pubkey, lamports: u64) -> anyhow::Result<()> {
    let balance = session.call("getBalance", &json!([address.to_string(), confirmed()]))?;
    check(&balance, &|balance| balance["value"] == lamports)
}

fn is_program(session: &Session, address: &Pubkey) -> anyhow::Result<()> {
    let account = session.target.client.account(address, Commitment::Confirmed)?;
    ensure!(
        account.is_some_and(|account| account.owner == loader::ID),
        "the program was not written"
    );
    Ok(())
}

/// Writes a program, and returns its address.
fn small_program(session: &Session) -> anyhow::Result<String> {
    let program = session.workload.address("small", 0).to_string();
    let authority = session.workload.payer().to_string();
    session.call(
        WRITE_PROGRAM,
        &json!([program, to_hex(crate::tps::swap::elf()), 0, authority]),
    )?;
    Ok(program)
}

fn idl(chain: &Workload) -> Value {
    let metadata = json!({"name": "bench", "version": "0.1.0", "spec": "0.1.0"});
    json!({"address": chain.program.to_string(), "metadata": metadata, "instructions": []})
}

/// The data of a Token-2022 account whose confidential balances are zero under any key.
fn confidential_account() -> anyhow::Result<Vec<u8>> {
    let length = ExtensionType::try_calculate_account_len::<Account>(&[ExtensionType::ConfidentialTransferAccount])?;
    let mut data = vec![0; length];
    let mut account = StateWithExtensionsMut::<Account>::unpack_uninitialized(&mut data)?;
    account.init_extension::<ConfidentialTransferAccount>(false)?;
    account.base.state = AccountState::Initialized;
    account.pack_base();
    account.init_account_type()?;
    Ok(data)
}
