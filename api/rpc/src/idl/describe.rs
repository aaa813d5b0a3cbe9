//! What an IDL says about an instruction, an account or its program, as JSON for people to read.

use crate::idl::{Idl, identify};
use anchor_lang_idl::types::IdlInstructionAccountItem;
use serde_json::{Value, json};

impl Idl {
    /// An instruction's `program`, `name`, `arguments` and `account_names`, if its discriminator is in the IDL. If the
    /// arguments cannot be decoded, `problem` says why.
    #[must_use]
    pub fn describe_instruction(&self, data: &[u8]) -> Option<Value> {
        let (instruction, _) =
            identify(&self.spec.instructions, |instruction| &instruction.discriminator, data).ok()?;
        let mut described = json!({
            "program": self.name(),
            "name": instruction.name,
            "account_names": account_names(&instruction.accounts),
        });
        match self.decode_instruction(data) {
            Ok(decoded) => described["arguments"] = decoded.value,
            Err(problem) => described["problem"] = problem.to_string().into(),
        }
        Some(described)
    }

    /// An account's `program`, `name` and `fields`, if its discriminator is in the IDL. If the fields cannot be
    /// decoded, `problem` says why.
    #[must_use]
    pub fn describe_account(&self, data: &[u8]) -> Option<Value> {
        let (account, _) = identify(&self.spec.accounts, |account| &account.discriminator, data).ok()?;
        let mut described = json!({"program": self.name(), "name": account.name});
        match self.decode_account(data) {
            Ok(decoded) => described["fields"] = decoded.value,
            Err(problem) => described["problem"] = problem.to_string().into(),
        }
        Some(described)
    }

    /// The program's `name`, `instructions` and `errors`.
    #[must_use]
    pub fn describe_program(&self) -> Value {
        let mut instructions = Vec::new();
        for instruction in &self.spec.instructions {
            let arguments: Vec<&str> = instruction.args.iter().map(|argument| argument.name.as_str()).collect();
            let accounts = account_names(&instruction.accounts);
            instructions.push(json!({"name": instruction.name, "arguments": arguments, "accounts": accounts}));
        }
        json!({"name": self.name(), "instructions": instructions, "errors": self.spec.errors})
    }

    /// The name and message of a custom error code.
    #[must_use]
    pub fn describe_error(&self, code: u32) -> Option<(&str, Option<&str>)> {
        let error = self.spec.errors.iter().find(|error| error.code == code)?;
        Some((&error.name, error.msg.as_deref()))
    }
}

/// The names in the order in which an instruction takes the accounts. A member of a group is `group.member`.
fn account_names(items: &[IdlInstructionAccountItem]) -> Vec<String> {
    let mut names = Vec::new();
    for item in items {
        match item {
            IdlInstructionAccountItem::Single(account) => names.push(account.name.clone()),
            IdlInstructionAccountItem::Composite(group) => {
                names.extend(
                    account_names(&group.accounts)
                        .iter()
                        .map(|member| format!("{}.{member}", group.name)),
                );
            }
        }
    }
    names
}
