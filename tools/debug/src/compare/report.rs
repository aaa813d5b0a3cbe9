//! What a comparison found. These types are the output of `sundog compare --json`.
//!
//! "Before" is the suite's gates, or the build in the file. "After" is the upcoming gates, or the build that the suite ran.

pub(crate) use crate::fields::Changes;
use serde::Serialize;

/// The result of executing a suite's transactions with one change.
#[derive(Debug, Default, Serialize)]
pub struct Comparison {
    /// How many transactions were compared.
    pub transactions: usize,
    /// How many of them have another result.
    pub changed: usize,
    /// In the order in which they first appeared.
    pub causes: Vec<Cause>,
    /// By instruction, with the largest growth first.
    pub units: Vec<Units>,
    /// Only for upcoming gates.
    pub gates: Option<Gates>,
    /// Only for another build.
    pub program: Option<Program>,
    /// Why the comparison is incomplete, if it is.
    pub incomplete: Vec<String>,
}

/// The gates that mainnet has not activated.
#[derive(Debug, Default, Serialize)]
pub struct Gates {
    /// The day on which mainnet's gates were read.
    pub mainnet_date: &'static str,
    pub tried: Vec<&'static str>,
    pub not_tried: Vec<Untried>,
}

/// Gates that were left out for one reason.
#[derive(Debug, Serialize)]
pub struct Untried {
    pub gates: Vec<&'static str>,
    pub reason: &'static str,
}

/// The program whose code was replaced.
#[derive(Clone, Debug, Serialize)]
pub struct Program {
    pub address: String,
    /// Its address again, if it has no name.
    pub name: String,
}

/// Transactions that differ in the same way.
#[derive(Debug, Serialize)]
pub struct Cause {
    /// The gates that give the new result, none of which can be left out.
    pub gates: Vec<&'static str>,
    /// The instruction that fails, or else all that ran a deployed program.
    pub instructions: Vec<String>,
    /// Where the first execution with this cause failed, or wrote the value that differs.
    pub location: Option<Location>,
    /// Never empty.
    pub transactions: Vec<Difference>,
}

/// A point in a program.
#[derive(Debug, Serialize)]
pub struct Location {
    pub program: String,
    pub function: Option<String>,
    /// The instruction's address in the ELF file, in hex.
    pub address: Option<String>,
    pub file: Option<String>,
    pub line: Option<u32>,
    /// The text of that line, unless it is in the other build, or the file has changed since the build.
    pub text: Option<String>,
    /// Whether only the execution before the change gets there.
    pub is_before: bool,
}

/// How one transaction's result differs.
#[derive(Debug, Default, Serialize)]
pub struct Difference {
    /// `None` for a simulation that was not signed.
    pub signature: Option<String>,
    pub slot: u64,
    /// Whether it is in a block, and was not only simulated or rejected by preflight.
    pub landed: bool,
    /// A value of `None` is success. If the errors differ, nothing else is listed.
    pub error: Option<Values>,
    pub accounts: Vec<AccountDifference>,
    /// In hex.
    pub return_data: Option<Values>,
}

/// Two values that differ.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct Values {
    pub before: Option<String>,
    pub after: Option<String>,
}

/// An account that a transaction leaves in another state.
#[derive(Debug, Serialize)]
pub struct AccountDifference {
    pub address: String,
    #[serde(flatten)]
    pub changes: Changes,
}

/// The compute units of an instruction, including its calls, in transactions whose error did not change.
#[derive(Debug, Default, Serialize)]
pub struct Units {
    pub instruction: String,
    pub calls: u64,
    /// The totals of all calls.
    pub before: u64,
    pub after: u64,
    /// The growth of the call that grew most, in percent. It is negative if all of them shrank.
    pub growth_max: f64,
}
