//! What a transaction does, in a form that can be compared between runs whose keys and amounts differ.

use solana_message::{VersionedMessage, compiled_instruction::CompiledInstruction};
use solana_sdk_ids::{compute_budget, system_program};
use sundog_runtime::bank::bundle::TIP_ACCOUNTS;
use sundog_types::Pubkey;
use xxhash_rust::xxh3::xxh3_64;

pub(crate) const ASSOCIATED_TOKEN: Pubkey = Pubkey::from_str_const("ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL");
const TOKEN_PROGRAMS: [Pubkey; 2] = [
    Pubkey::from_str_const("TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA"),
    Pubkey::from_str_const("TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb"),
];

/// One instruction that changes state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Effect {
    /// What kind of instruction it is, such as "SOL transfer". This is the same in every run.
    pub name: &'static str,
    /// A hash of its program and data.
    pub data: u64,
    /// A hash of its program, its first byte of data, and its accounts.
    pub accounts: u64,
}

impl Effect {
    /// The name of an instruction that creates an account.
    pub const CREATION: &'static str = "account creation";
    /// The name of an instruction that creates an associated token account.
    pub const TOKEN_ACCOUNT_CREATION: &'static str = "token account creation";

    pub const fn new(name: &'static str, data: u64, accounts: u64) -> Self {
        Self { name, data, accounts }
    }
}

/// What is in a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    pub effects: Vec<Effect>,
    pub has_durable_nonce: bool,
    pub has_lookup_tables: bool,
    /// Whether it transfers lamports to a tip account. Like a fee, that is not one of its effects.
    pub has_tip: bool,
}

impl Contents {
    /// Whether it exists only to pay for the rest of a bundle.
    pub fn is_only_tip(&self) -> bool {
        self.has_tip && self.effects.is_empty()
    }

    /// Reads a sanitized message.
    pub(crate) fn of(message: &VersionedMessage) -> Self {
        let keys = message.static_account_keys();
        let lookups = message.address_table_lookups().unwrap_or_default();

        // A looked-up account is named by its table and index. Writable ones come first, as in the message.
        let mut names: Vec<String> = keys.iter().map(Pubkey::to_string).collect();
        for is_writable in [true, false] {
            for lookup in lookups {
                let indexes = if is_writable {
                    &lookup.writable_indexes
                } else {
                    &lookup.readonly_indexes
                };
                names.extend(indexes.iter().map(|index| format!("{}#{index}", lookup.account_key)));
            }
        }

        let mut contents = Self {
            has_lookup_tables: !lookups.is_empty(),
            ..Self::default()
        };
        for instruction in message.instructions() {
            let program = &keys[usize::from(instruction.program_id_index)];
            let data = instruction.data.as_slice();
            let name = name_of(program, data);
            if name == NONCE_ADVANCE {
                contents.has_durable_nonce = true;
            } else if is_tip(keys, instruction) {
                contents.has_tip = true;
            } else if *program != compute_budget::ID {
                let accounts: Vec<_> = instruction
                    .accounts
                    .iter()
                    .map(|index| &names[usize::from(*index)])
                    .collect();
                let accounts_hash = xxh3_64(format!("{program} {:?} {accounts:?}", data.first()).as_bytes());
                let data_hash = xxh3_64(&[program.as_ref(), data].concat());
                contents.effects.push(Effect::new(name, data_hash, accounts_hash));
            }
        }

        // A memo matters only when it is the whole purpose of its transaction.
        if contents.effects.iter().any(|effect| effect.name != MEMO) {
            contents.effects.retain(|effect| effect.name != MEMO);
        }
        contents
    }
}

/// Whether an instruction of a sanitized message with these static keys is a transfer to a tip account.
pub(crate) fn is_tip(keys: &[Pubkey], instruction: &CompiledInstruction) -> bool {
    let recipient = instruction
        .accounts
        .get(1)
        .and_then(|index| keys.get(usize::from(*index)));
    recipient.is_some_and(|recipient| TIP_ACCOUNTS.contains(recipient))
        && name_of(instruction.program_id(keys), &instruction.data) == SOL_TRANSFER
}

const SOL_TRANSFER: &str = "SOL transfer";
const MEMO: &str = "memo";
const NONCE_ADVANCE: &str = "nonce advance";

/// Names an instruction. Unknown programs share one name, because a suite may deploy its own at a new address in each
/// run.
fn name_of(program: &Pubkey, data: &[u8]) -> &'static str {
    if *program == system_program::ID {
        // The tags are those of `CreateAccount` and `Transfer`, each also with a seed, and `AdvanceNonceAccount`.
        match data.first() {
            Some(0 | 3) => Effect::CREATION,
            Some(2 | 11) => SOL_TRANSFER,
            Some(4) => NONCE_ADVANCE,
            _ => "system instruction",
        }
    } else if TOKEN_PROGRAMS.contains(program) {
        // Each pair of tags is an instruction and its `Checked` variant.
        match data.first() {
            Some(3 | 12) => "token transfer",
            Some(7 | 14) => "token mint",
            Some(8 | 15) => "token burn",
            _ => "token instruction",
        }
    } else if *program == ASSOCIATED_TOKEN {
        Effect::TOKEN_ACCOUNT_CREATION
    } else if program.to_string().starts_with("Memo") {
        MEMO
    } else {
        "program call"
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_instruction::{AccountMeta, Instruction};

    fn contents(instructions: &[(Pubkey, &[u8])]) -> Contents {
        let accounts = vec![AccountMeta::new(Pubkey::new_from_array([2; 32]), false)];
        let build = |(program, data): &(Pubkey, &[u8])| Instruction::new_with_bytes(*program, data, accounts.clone());
        let instructions: Vec<_> = instructions.iter().map(build).collect();
        let message = solana_message::Message::new(&instructions, Some(&Pubkey::new_from_array([1; 32])));
        Contents::of(&VersionedMessage::Legacy(message))
    }

    #[test]
    fn fees_memos_and_nonces_do_not_change_a_payments_effect() {
        let memo: (Pubkey, &[u8]) = (
            Pubkey::from_str_const("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr"),
            b"again",
        );
        let payment: (Pubkey, &[u8]) = (system_program::ID, &[2, 0, 0, 0, 9]);
        let plain = contents(&[payment]);
        let dressed = contents(&[
            (system_program::ID, &[4, 0, 0, 0]),
            (compute_budget::ID, &[3, 1]),
            memo,
            payment,
        ]);
        assert_eq!((plain.effects.len(), &plain.effects), (1, &dressed.effects));
        assert!(dressed.has_durable_nonce && !plain.has_durable_nonce);
        assert_eq!(contents(&[memo]).effects[0].name, MEMO);
    }
}
