//! What an Anchor program logged about its error: the account that it blames, and the values that it compared.

use serde::Serialize;
use sundog_debug::report::LoggedError;
use sundog_reports::queries::explanation::{Explanation, InstructionDetails};

/// A logged error, joined with the failing instruction's accounts.
#[derive(Serialize)]
pub(super) struct Blame {
    #[serde(flatten)]
    error: LoggedError,
    /// The blamed account's address, if an IDL names the instruction's accounts.
    address: Option<String>,
    /// Its index among them.
    #[serde(skip)]
    pub index: Option<usize>,
}

impl Blame {
    pub(super) fn of(explanation: &Explanation, details: &[InstructionDetails]) -> Option<Self> {
        let Some(error) = LoggedError::find(&explanation.logs, explanation.error.as_ref()?.code) else {
            return Self::of_existing_account(explanation, details);
        };
        let culprit = explanation.instructions.iter().rposition(|call| call.failed);
        let details = culprit.and_then(|culprit| details.get(culprit));
        let index = details
            .zip(error.account.as_deref())
            .and_then(|(details, name)| index_of(details, name));
        let address = details
            .zip(index)
            .and_then(|(details, index)| details.accounts.get(index));
        Some(Self {
            address: address.map(|account| account.address.clone()),
            error,
            index,
        })
    }

    /// The system program logs only an address. The innermost of its callers that has an IDL knows the name.
    fn of_existing_account(explanation: &Explanation, details: &[InstructionDetails]) -> Option<Self> {
        let (mut error, address) = LoggedError::find_existing_account(&explanation.logs)?;
        let index_in = |details: &InstructionDetails| details.accounts.iter().position(|each| each.address == address);
        let failed = explanation
            .instructions
            .iter()
            .zip(details)
            .filter(|(call, _)| call.failed);
        let failed = Vec::from_iter(failed.map(|(_, details)| details));

        let name_in = |details: &&InstructionDetails| {
            Some(
                details.decoded.as_ref()?["account_names"][index_in(details)?]
                    .as_str()?
                    .to_owned(),
            )
        };
        error.account = failed.iter().rev().skip(1).find_map(name_in);
        let index = index_in(failed.last()?);
        Some(Self {
            error,
            address: Some(address),
            index,
        })
    }

    /// The lines that follow the error.
    pub(super) fn lines(&self) -> Vec<String> {
        let LoggedError {
            account, left, right, ..
        } = &self.error;
        let address = self
            .address
            .as_ref()
            .map(|address| format!(" ({address})"))
            .unwrap_or_default();
        let mut lines = Vec::new();
        let named = account
            .as_ref()
            .map(|name| format!("{name}{address}"))
            .or_else(|| self.address.clone());
        lines.extend(named.map(|named| format!("  account: {named}")));
        lines.extend(left.as_ref().map(|value| format!("  left:    {value}")));
        lines.extend(right.as_ref().map(|value| format!("  right:   {value}")));
        lines
    }
}

/// Anchor logs a field's name without its group, and older IDLs spell it in camel case. Two groups can have the same name.
fn index_of(details: &InstructionDetails, logged: &str) -> Option<usize> {
    let plain = |name: &str| name.rsplit('.').next().unwrap_or(name).replace('_', "").to_lowercase();
    let names = details.decoded.as_ref()?["account_names"].as_array()?;
    let mut indexes = (0..names.len()).filter(|index| names[*index].as_str().map(plain) == Some(plain(logged)));
    indexes.next().filter(|_| indexes.next().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_logged_name_is_found_in_any_idls_spelling_unless_it_is_ambiguous() {
        let decoded = json!({"account_names": ["from.mint", null, "pool.cashBox", "to.mint"]});
        let details = serde_json::from_value(json!({"accounts": [], "data": "", "decoded": decoded})).unwrap();
        assert_eq!(
            ["cash_box", "mint", "other"].map(|name| index_of(&details, name)),
            [Some(2), None, None]
        );
    }
}
