//! `jsonParsed`: what accounts and instructions of well-known programs say.

use crate::fake::{Fake, FakeBank, account, base64, hash, key, meta, mint_data, payer, token_data};
use serde_json::{Value, json};
use solana_message::{Message, VersionedMessage, compiled_instruction::CompiledInstruction};
use solana_transaction::versioned::VersionedTransaction;
use sundog_ledger::{Block, SlotMeta};
use sundog_rpc::Commitment;
use sundog_types::{Pubkey, Slot, executed::ExecutedTransaction};

const TOKEN_2022_PROGRAM: &str = "TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb";
const CLOCK: &str = "SysvarC1ock11111111111111111111111111111111";
/// The number of the extension that multiplies what people see, and the length of its data.
const SCALED_UI_AMOUNT: (u16, u16) = (25, 56);

fn address(text: &str) -> Pubkey {
    text.parse().expect("an address")
}

/// A mint whose amounts people see twice as large until second 1,000, and three times as large from then on.
fn scaled_mint() -> Vec<u8> {
    let mut data = mint_data(1_500, 3);
    data.resize(165, 0);
    data.push(1);
    data.extend(SCALED_UI_AMOUNT.0.to_le_bytes());
    data.extend(SCALED_UI_AMOUNT.1.to_le_bytes());
    data.extend([0; 32]);
    data.extend(2f64.to_le_bytes());
    data.extend(1_000i64.to_le_bytes());
    data.extend(3f64.to_le_bytes());
    data
}

/// A node whose chain has reached this second, with a scaled mint and a token account of it.
fn at_second(unix_time: i64) -> Fake {
    let mut bank = FakeBank::new(160);
    let clock = [160u64, 0, 5, 6].map(u64::to_le_bytes).concat();
    let clock = [&clock[..], &unix_time.to_le_bytes()].concat();
    bank.accounts.extend([
        (
            address(CLOCK),
            account(1, clock, address("Sysvar1111111111111111111111111111111111111")),
        ),
        (key(40), account(1, scaled_mint(), address(TOKEN_2022_PROGRAM))),
        (
            key(41),
            account(1, token_data(key(40), key(30), 1_500), address(TOKEN_2022_PROGRAM)),
        ),
    ]);
    let fake = Fake::default();
    fake.set_bank(Commitment::Finalized, bank);
    fake
}

fn parsed(fake: &Fake, address: &str) -> Value {
    fake.result("getAccountInfo", json!([address, { "encoding": "jsonParsed" }]))["value"]["data"].clone()
}

#[test]
fn rent_and_stake_have_the_fields_of_the_reference() {
    let (rent, stake) = (
        "SysvarRent111111111111111111111111111111111",
        "Stake11111111111111111111111111111111111111",
    );
    let mut bank = FakeBank::new(160);
    let data = [&6_960u64.to_le_bytes()[..], &1f64.to_le_bytes(), &[50]].concat();
    bank.accounts.insert(
        address(rent),
        account(1, data, address("Sysvar1111111111111111111111111111111111111")),
    );
    let delegated = [&[2, 0, 0, 0][..], &[0; 196]].concat();
    bank.accounts.insert(key(42), account(1, delegated, address(stake)));
    let fake = Fake::default();
    fake.set_bank(Commitment::Finalized, bank);
    let expect = json!({ "lamportsPerByteYear": "6960", "exemptionThreshold": 1.0, "burnPercent": 50 });
    assert_eq!(parsed(&fake, rent)["parsed"]["info"], expect);
    let delegation = &parsed(&fake, &key(42).to_string())["parsed"]["info"]["stake"]["delegation"];
    assert_eq!(delegation["warmupCooldownRate"], json!(0.25));
}

#[test]
fn a_scaled_token_is_worth_what_its_mint_says_at_the_time() {
    for (unix_time, shown) in [(999, "3"), (1_000, "4.5")] {
        let fake = at_second(unix_time);
        let text = |n| json!([key(n).to_string()]);
        assert_eq!(
            fake.result("getTokenSupply", text(40))["value"]["uiAmountString"],
            json!(shown)
        );
        assert_eq!(
            fake.result("getTokenAccountBalance", text(41))["value"]["uiAmountString"],
            json!(shown)
        );
        assert_eq!(
            fake.result("getTokenLargestAccounts", text(40))["value"][0]["uiAmountString"],
            json!(shown)
        );
        let held = parsed(&fake, &key(41).to_string());
        assert_eq!(held["program"], json!("spl-token-2022"));
        assert_eq!(held["parsed"]["info"]["tokenAmount"]["uiAmountString"], json!(shown));
    }
}

#[test]
fn a_transaction_shows_a_scaled_token_without_its_scale() {
    let payer = payer();
    let keys = vec![solana_signer::Signer::pubkey(&payer), key(41), key(50)];
    let call = CompiledInstruction {
        program_id_index: 2,
        accounts: vec![1],
        data: Vec::new(),
    };
    let message = Message::new_with_compiled_instructions(1, 0, 1, keys, hash(99), vec![call]);
    let transaction = VersionedTransaction::try_new(VersionedMessage::Legacy(message), &[&payer]).expect("one signer");
    let config = json!({ "encoding": "base64", "commitment": "finalized" });
    let result = at_second(7).result("simulateTransaction", json!([base64(&transaction), config]));
    let balance = &result["value"]["preTokenBalances"][0];
    assert_eq!(
        (&balance["accountIndex"], &balance["uiTokenAmount"]["uiAmountString"]),
        (&json!(1), &json!("1.5"))
    );
}

#[test]
fn extensions_and_sysvars_are_parsed() {
    let fake = at_second(7);
    let extension = &parsed(&fake, &key(40).to_string())["parsed"]["info"]["extensions"][0];
    let state = json!({
        "authority": null, "multiplier": "2", "newMultiplier": "3", "newMultiplierEffectiveTimestamp": 1000,
    });
    assert_eq!(
        *extension,
        json!({ "extension": "scaledUiAmountConfig", "state": state })
    );
    let clock =
        json!({ "slot": 160, "epochStartTimestamp": 0, "epoch": 5, "leaderScheduleEpoch": 6, "unixTimestamp": 7 });
    assert_eq!(
        parsed(&fake, CLOCK),
        json!({ "program": "sysvar", "space": 40, "parsed": { "type": "clock", "info": clock } })
    );
}

/// How an instruction with six accounts is shown; the first account pays and signs.
fn shown(program: &str, data: &[u8]) -> Value {
    let keys = [
        solana_signer::Signer::pubkey(&payer()),
        key(61),
        key(62),
        key(63),
        key(64),
        key(65),
        address(program),
    ];
    let call = CompiledInstruction {
        program_id_index: 6,
        accounts: (0..6).collect(),
        data: data.to_vec(),
    };
    let message = Message::new_with_compiled_instructions(1, 0, 1, keys.to_vec(), hash(8), vec![call]);
    let transaction =
        VersionedTransaction::try_new(VersionedMessage::Legacy(message), &[&payer()]).expect("one signer");
    let signature = transaction.signatures[0].to_string();
    let transactions = vec![ExecutedTransaction {
        transaction,
        meta: meta(),
    }];
    let slot = Slot::new(158);
    let mut fake = Fake::default();
    fake.blocks.insert(
        slot,
        (
            Commitment::Finalized,
            Block {
                slot,
                meta: SlotMeta::default(),
                transactions,
            },
        ),
    );
    let answer = fake.result("getTransaction", json!([signature, { "encoding": "jsonParsed" }]));
    answer["transaction"]["message"]["instructions"][0].clone()
}

#[test]
fn instructions_of_well_known_programs_are_parsed() {
    let transfer_checked = [&[12][..], &1_500u64.to_le_bytes(), &[3]].concat();
    let known: [(&str, &[u8], &str, &str); 7] = [
        (TOKEN_2022_PROGRAM, &transfer_checked, "spl-token", "transferChecked"),
        (
            "TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA",
            &transfer_checked,
            "spl-token",
            "transferChecked",
        ),
        (
            "ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL",
            &[1],
            "spl-associated-token-account",
            "createIdempotent",
        ),
        (
            "Stake11111111111111111111111111111111111111",
            &[5, 0, 0, 0],
            "stake",
            "deactivate",
        ),
        (
            "Vote111111111111111111111111111111111111111",
            &[4, 0, 0, 0],
            "vote",
            "updateValidatorIdentity",
        ),
        (
            "AddressLookupTab1e1111111111111111111111111",
            &[1, 0, 0, 0],
            "address-lookup-table",
            "freezeLookupTable",
        ),
        (
            "BPFLoaderUpgradeab1e11111111111111111111111",
            &[4, 0, 0, 0],
            "bpf-upgradeable-loader",
            "setAuthority",
        ),
    ];
    for (program, data, name, kind) in known {
        let shown = shown(program, data);
        assert_eq!(
            (&shown["program"], &shown["parsed"]["type"]),
            (&json!(name), &json!(kind)),
            "{shown}"
        );
    }
    let memo = shown("Memo1UhkJRfHyvLMcVucJwxXeuD728EqVDDwQDxFMNo", "Grüße".as_bytes());
    assert_eq!(
        (&memo["program"], &memo["parsed"]),
        (&json!("spl-memo"), &json!("Grüße"))
    );
    let unknown = shown("Stake11111111111111111111111111111111111111", &[99]);
    assert_eq!(
        (unknown.get("parsed"), unknown["accounts"].as_array().map(Vec::len)),
        (None, Some(6))
    );
}
