//! `jsonParsed`: the account labels that Agave 4.4 changed.

use crate::fake::{Fake, hash, key, payer};
use serde_json::{Value, json};
use solana_message::{Message, VersionedMessage, compiled_instruction::CompiledInstruction};
use solana_sdk_ids::{stake, sysvar};
use solana_signer::Signer as _;
use solana_stake_interface::{
    instruction::{AuthorizeCheckedWithSeedArgs, AuthorizeWithSeedArgs, StakeInstruction as Stake},
    state::{Authorized, Lockup, StakeAuthorize::Staker},
};
use solana_transaction::versioned::VersionedTransaction;
use spl_token_2022_interface::extension::confidential_transfer::instruction::{
    ConfigureAccountInstructionData, TransferInstructionData, TransferWithFeeInstructionData,
};
use sundog_ledger::{Block, SlotMeta};
use sundog_rpc::Commitment;
use sundog_types::{
    Pubkey, Slot,
    executed::{ExecutedTransaction, InnerInstruction, InnerInstructions, StatusMeta},
};

fn accounts(count: u8) -> Vec<Pubkey> {
    (0..count).map(|number| key(60 + number)).collect()
}

/// The `info` of an instruction, which must be the same at the top level and when invoked.
fn info(program: Pubkey, data: &[u8], accounts: &[Pubkey]) -> Value {
    let keys = [&[payer().pubkey(), program], accounts].concat();
    let indexes: Vec<u8> = (2..).take(accounts.len()).collect();
    let call = CompiledInstruction {
        program_id_index: 1,
        accounts: indexes.clone(),
        data: data.to_vec(),
    };
    let inner = InnerInstruction {
        program_id_index: 1,
        accounts: indexes,
        data: data.to_vec(),
        stack_height: Some(2),
    };
    let inner_instructions = Some(vec![InnerInstructions {
        index: 0,
        instructions: vec![inner],
    }]);
    let message = VersionedMessage::Legacy(Message::new_with_compiled_instructions(
        1,
        0,
        0,
        keys,
        hash(8),
        vec![call],
    ));
    let transaction = VersionedTransaction::try_new(message, &[&payer()]).expect("one signer");
    let signature = transaction.signatures[0].to_string();
    let meta = StatusMeta {
        inner_instructions,
        ..StatusMeta::default()
    };
    let transactions = vec![ExecutedTransaction { transaction, meta }];
    let block = Block {
        slot: Slot::new(158),
        meta: SlotMeta::default(),
        transactions,
    };
    let mut fake = Fake::default();
    fake.blocks.insert(block.slot, (Commitment::Finalized, block));
    let response = fake.result("getTransaction", json!([signature, { "encoding": "jsonParsed" }]));
    let top = &response["transaction"]["message"]["instructions"][0];
    let invoked = &response["meta"]["innerInstructions"][0]["instructions"][0];
    assert_eq!((&top["stackHeight"], &invoked["stackHeight"]), (&json!(1), &json!(2)));
    assert_eq!(top["parsed"], invoked["parsed"]);
    top["parsed"]["info"].clone()
}

/// The labels of the accounts, in their order.
fn labels(info: &Value, accounts: &[Pubkey]) -> String {
    let mut labels = Vec::new();
    for account in accounts {
        for (label, value) in info.as_object().into_iter().flatten() {
            if value.to_string().contains(&account.to_string()) {
                labels.push(label.as_str());
            }
        }
    }
    labels.join(" ")
}

fn stake_labels(instruction: &Stake, accounts: &[Pubkey]) -> String {
    let data = bincode::serialize(instruction).expect("it serializes");
    labels(&info(stake::ID, &data, accounts), accounts)
}

#[test]
fn stake_instructions_without_sysvars_name_their_authorities() {
    let checked_seed = AuthorizeCheckedWithSeedArgs {
        stake_authorize: Staker,
        authority_seed: "s".into(),
        authority_owner: key(1),
    };
    let seed = AuthorizeWithSeedArgs {
        new_authorized_pubkey: key(2),
        stake_authorize: Staker,
        authority_seed: "s".into(),
        authority_owner: key(1),
    };
    let cases = [
        (
            Stake::Initialize(Authorized::auto(&key(1)), Lockup::default()),
            "stakeAccount",
        ),
        (Stake::InitializeChecked, "stakeAccount staker withdrawer"),
        (Stake::Authorize(key(1), Staker), "stakeAccount authority"),
        (Stake::Authorize(key(1), Staker), "stakeAccount authority custodian"),
        (
            Stake::AuthorizeChecked(Staker),
            "stakeAccount authority newAuthority custodian",
        ),
        (Stake::AuthorizeWithSeed(seed), "stakeAccount authorityBase custodian"),
        (
            Stake::AuthorizeCheckedWithSeed(checked_seed),
            "stakeAccount authorityBase newAuthorized custodian",
        ),
        (Stake::DelegateStake, "stakeAccount voteAccount stakeAuthority"),
        (
            Stake::Withdraw(1),
            "stakeAccount destination withdrawAuthority custodian",
        ),
        (Stake::Deactivate, "stakeAccount stakeAuthority"),
        (Stake::Merge, "destination source stakeAuthority"),
    ];
    for (instruction, expected) in cases {
        let count = u8::try_from(expected.split(' ').count()).expect("a few");
        assert_eq!(stake_labels(&instruction, &accounts(count)), expected);
    }
}

#[test]
fn stake_instructions_with_sysvars_or_too_few_accounts_are_shown_as_before() {
    let authorize = Stake::Authorize(key(1), Staker);
    let legacy = [key(60), sysvar::clock::ID, key(61)];
    assert_eq!(stake_labels(&authorize, &legacy), "stakeAccount clockSysvar authority");
    for too_few in [&legacy[..2], &legacy[..1], &[]] {
        assert_eq!(stake_labels(&authorize, too_few), "");
    }
}

/// The labels for a confidential transfer instruction whose data ends with these proof offsets.
fn confidential_labels<Data>(tag: u8, offsets: &[u8], count: u8) -> String {
    let data = [&[27, tag], &vec![0; size_of::<Data>() - offsets.len()][..], offsets].concat();
    labels(
        &info(spl_token_2022_interface::ID, &data, &accounts(count)),
        &accounts(count),
    )
}

#[test]
fn only_a_proof_without_an_instruction_offset_has_an_account() {
    assert_eq!(
        confidential_labels::<ConfigureAccountInstructionData>(2, &[1], 6),
        "account mint instructionsSysvar multisigOwner signers signers"
    );
    assert_eq!(
        confidential_labels::<TransferInstructionData>(7, &[1, 2, 0], 6),
        "source mint destination instructionsSysvar rangeProofContextStateAccount owner"
    );
    assert_eq!(
        confidential_labels::<TransferWithFeeInstructionData>(13, &[1, 2, 0, 0, 3], 7),
        "source mint destination instructionsSysvar feeSigmaProofContextStateAccount \
         feeCiphertextValidityProofContextStateAccount owner"
    );
    assert_eq!(
        confidential_labels::<TransferInstructionData>(7, &[0, 0, 0], 4),
        "source mint destination owner"
    );
}
