//! What tracing found out about a transaction. These types are the `trace` field of `sundog explain --json`.

use crate::{sources::may_be_in_crate, symbols::Frame};
use serde::{Deserialize, Serialize};
use std::rc::Rc;
use sundog_runtime::bank::retained::Kind;

/// A traced transaction.
#[derive(Debug, Default, Serialize)]
pub struct Report {
    /// Why there is no trace. If it is set, the other fields are empty.
    pub unavailable: Option<String>,
    pub execution: Option<Run>,
    /// How the traced execution departs from the recorded one.
    pub mismatches: Vec<String>,
    pub programs: Vec<Program>,
    pub failure: Option<Failure>,
    /// The recent feature gates without which the transaction would succeed.
    pub gates: Vec<FailingGate>,
    pub profile: Option<Profile>,
    pub divergence: Option<Divergence>,
}

/// One recorded execution of the transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Run {
    pub kind: Kind,
    pub slot: u64,
    pub error: Option<String>,
    pub units: u64,
    /// The node that retains it, and its ID there.
    #[serde(default)]
    pub node: u64,
    pub id: u64,
    pub message_hash: String,
    pub parent_hash: String,
}

/// A deployed program that ran.
#[derive(Debug, Serialize)]
pub struct Program {
    pub address: String,
    pub name: Option<String>,
    /// `lines`, `functions` or `none`.
    pub symbols: &'static str,
    pub file: Option<String>,
    pub notes: Vec<String>,
}

/// Where and how the transaction failed.
#[derive(Debug, Serialize)]
pub struct Failure {
    pub kind: FailureKind,
    pub message: String,
    #[serde(flatten)]
    pub place: Place,
    /// What gave the place its source, if it has one.
    pub located_by: Option<Locator>,
    /// The function of [`Place::user_frame`].
    pub function: Option<String>,
    /// The message of a panic, if the program logged it.
    pub panic: Option<String>,
}

/// A feature gate that makes a transaction fail.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct FailingGate {
    pub name: &'static str,
    /// What to change in the program.
    pub fix: &'static str,
    /// The flag that creates a chain without the gate.
    pub flag: String,
}

/// What can give a failure its source line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Locator {
    LineTable,
    /// The failing program logged the line.
    Log,
    /// The logs name an account, and the line is where that account is declared.
    Constraint,
}

/// An error as an Anchor program logs it. All of it is untrusted text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LoggedError {
    pub name: String,
    /// What the program returns for it.
    pub number: u64,
    /// The name of the account that failed a constraint.
    pub account: Option<String>,
    /// The values that were compared.
    pub left: Option<String>,
    pub right: Option<String>,
}

/// How a program failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureKind {
    Panic,
    AccessViolation,
    /// It ran out of compute units.
    Budget,
    /// It returned an error. The place is where it made that error.
    Returned,
    /// A syscall refused its arguments.
    Syscall,
    /// The VM stopped it for another reason, such as a division by zero.
    Fault,
    /// It returned success, but the runtime rejected its changes.
    Runtime,
}

/// A point in an execution.
#[derive(Debug, Default, Serialize)]
pub struct Place {
    /// Innermost first, across programs.
    pub stack: Vec<StackFrame>,
    /// The text around the innermost line of the workspace's own code.
    pub source: Option<Source>,
}

/// A function on the call stack, or a builtin program.
#[derive(Debug, Serialize)]
pub struct StackFrame {
    /// The invocation's number in the instruction tree, such as `2.1`.
    pub instruction: String,
    pub program: String,
    pub program_name: String,
    /// The instruction's address in the ELF file, in hex.
    pub address: Option<String>,
    #[serde(flatten)]
    pub frame: Frame,
    pub is_inlined: bool,
}

/// A few lines of a source file.
#[derive(Debug, Serialize)]
pub struct Source {
    pub file: String,
    pub line: u32,
    pub first_line: u32,
    pub lines: Vec<String>,
    /// Whether the file changed after the build, so that its lines may have moved.
    pub is_edited: bool,
}

/// Where the compute units went.
#[derive(Debug, Serialize)]
pub struct Profile {
    pub units: u64,
    /// The most expensive first. Their own units add up to `units`.
    pub functions: Vec<FunctionCost>,
    /// Their units also add up to `units`.
    pub stacks: Vec<StackCost>,
}

/// What used compute units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CostKind {
    Function,
    Syscall,
    /// A whole program. Only a builtin has units of its own.
    Program,
    /// A larger heap, or the units that a fault forfeits.
    Overhead,
}

/// The compute units of one function, syscall or program.
#[derive(Debug, Serialize)]
pub struct FunctionCost {
    pub name: String,
    /// The program's name, or else its address.
    pub program: String,
    pub kind: CostKind,
    pub own: u64,
    /// Including what it called.
    pub total: u64,
}

/// The compute units that were used with exactly this call stack.
#[derive(Debug, Serialize)]
pub struct StackCost {
    /// Outermost first.
    #[serde(serialize_with = "names")]
    pub frames: Vec<Rc<str>>,
    pub kind: CostKind,
    pub units: u64,
}

fn names<S: serde::Serializer>(names: &[Rc<str>], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(names.iter().map(|name| &**name))
}

/// How another execution of the same transaction differed.
#[derive(Debug, Serialize)]
pub struct Divergence {
    pub summary: String,
    pub other: Run,
    /// The last step that both executions share. Its stack is empty if they took the same path.
    #[serde(flatten)]
    pub place: Place,
    /// The causes first.
    pub accounts: Vec<AccountChange>,
}

/// An account that two executions saw differently.
#[derive(Debug, Serialize)]
pub struct AccountChange {
    pub address: String,
    /// Whether the step at which they diverge depends on it.
    pub is_cause: bool,
    /// From the other execution's state to this one's.
    pub change: String,
    pub writer: Option<Writer>,
    pub other_writer: Option<Writer>,
}

/// What last changed an account.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Writer {
    pub slot: u64,
    /// `None` for a cheatcode, the genesis or the runtime.
    pub signature: Option<String>,
}

impl Place {
    /// The innermost frame in a program's own crate, as opposed to its dependencies. It needs only function names.
    #[must_use]
    pub fn user_frame(&self) -> Option<&StackFrame> {
        self.stack.iter().find(|each| {
            let function = each.frame.function.as_deref().unwrap_or_default();
            function.contains("::") && may_be_in_crate(function, &each.program_name)
        })
    }
}

impl Profile {
    /// One line for each stack, in the format that flame graph tools read.
    #[must_use]
    pub fn folded(&self) -> Vec<String> {
        let line = |stack: &StackCost| {
            let frames: Vec<String> = stack.frames.iter().map(|name| name.replace(';', ",")).collect();
            format!("{} {}", frames.join(";"), stack.units)
        };
        self.stacks.iter().map(line).collect()
    }
}

impl Run {
    /// Where it ran, to follow "in".
    #[must_use]
    pub fn label(&self) -> String {
        if self.kind == Kind::Block {
            format!("slot {}", self.slot)
        } else {
            format!("preflight on slot {}", self.slot)
        }
    }
}
