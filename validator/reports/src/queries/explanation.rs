//! What a transaction did, and why it failed. Names and logs come from programs and IDLs, so they are untrusted text.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// An executed or simulated transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    pub error: Option<ExplainedError>,
    /// Its instructions and their cross-program invocations, in the order in which they started.
    pub instructions: Vec<Call>,
    pub logs: Vec<String>,
    pub compute_units: Option<u64>,
    /// In lamports.
    pub fee: u64,
    pub balances: Vec<Balance>,
}

/// A transaction's error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExplainedError {
    /// As the RPC words it.
    pub text: String,
    /// A program's custom error code.
    pub code: Option<u32>,
    pub name: Option<String>,
    pub message: Option<String>,
}

impl Explanation {
    /// The error in one line. Instructions are numbered as in [`Call::path`], from 1, whereas the RPC counts from 0.
    #[must_use]
    pub fn error_line(&self) -> Option<String> {
        let error = self.error.as_ref()?;
        let code = error.code.map(|code| format!(" ({code})")).unwrap_or_default();
        let words = match (&error.name, &error.message) {
            (Some(name), Some(message)) => format!("{name}{code}: {message}"),
            (Some(name), None) => format!("{name}{code}"),
            (None, Some(message)) => message.clone(),
            (None, None) => return Some(error.text.clone()),
        };
        Some(match self.instructions.iter().rfind(|call| call.failed) {
            Some(call) => format!("instruction {}: {words}", call.path),
            None => words,
        })
    }
}

/// An instruction in the tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// Such as `2.1`, the first call that the second instruction made.
    pub path: String,
    /// 0 for a top-level instruction.
    pub depth: usize,
    pub program: String,
    pub program_name: Option<String>,
    pub name: Option<String>,
    /// Whether it failed, or called the instruction that did.
    pub failed: bool,
    /// The first bytes of its data.
    pub head: Vec<u8>,
}

/// An account's lamports, as text because JavaScript would round them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Balance {
    pub address: String,
    pub before: String,
    pub after: String,
    pub token: Option<TokenChange>,
}

/// A token account's amounts, with the mint's decimals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenChange {
    pub mint: String,
    pub before: String,
    pub after: String,
}

/// What an instruction was given.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct InstructionDetails {
    pub accounts: Vec<InstructionAccount>,
    /// In base64.
    pub data: String,
    /// The result of a built-in parser. An IDL may fill it in later.
    pub decoded: Option<Value>,
}

/// The flags are the transaction's. No ledger records those of an inner instruction, such as a PDA's signature.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct InstructionAccount {
    pub address: String,
    pub signer: bool,
    pub writable: bool,
}
