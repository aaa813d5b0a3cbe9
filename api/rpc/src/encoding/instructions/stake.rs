//! Stake instructions without sysvar accounts, as current clients build them.

use solana_message::{AccountKeys, compiled_instruction::CompiledInstruction};
use solana_sdk_ids::{stake, sysvar};
use solana_stake_interface::instruction::StakeInstruction;
use solana_transaction_status::{UiParsedInstruction, parse_instruction};
use sundog_types::Pubkey;

/// Consecutive accounts that older clients pass and newer ones omit.
struct LegacyAccounts {
    position: usize,
    /// The first of them, whose presence tells the two layouts apart.
    first: Pubkey,
    labels: &'static [&'static str],
}

impl LegacyAccounts {
    fn of(instruction: &StakeInstruction) -> Option<Self> {
        use StakeInstruction as Stake;
        let clock = sysvar::clock::ID;
        let (position, first, labels): (_, _, &[&str]) = match instruction {
            Stake::Initialize(..) | Stake::InitializeChecked => (1, sysvar::rent::ID, &["rentSysvar"]),
            Stake::Authorize(..) | Stake::AuthorizeChecked(_) | Stake::Deactivate => (1, clock, &["clockSysvar"]),
            Stake::AuthorizeWithSeed(_) | Stake::AuthorizeCheckedWithSeed(_) => (2, clock, &["clockSysvar"]),
            Stake::Withdraw(_) | Stake::Merge => (2, clock, &["clockSysvar", "stakeHistorySysvar"]),
            Stake::DelegateStake => (2, clock, &["clockSysvar", "stakeHistorySysvar", "stakeConfigAccount"]),
            _ => return None,
        };
        Some(Self {
            position,
            first,
            labels,
        })
    }
}

/// Parses an instruction again if it omits its sysvars: with placeholders for them, which are then removed.
pub(super) fn revise(shown: &mut UiParsedInstruction, instruction: &CompiledInstruction, keys: &AccountKeys<'_>) {
    let Ok(decoded) = bincode::deserialize(&instruction.data) else {
        return;
    };
    let Some(legacy) = LegacyAccounts::of(&decoded) else {
        return;
    };
    let Some((before, after)) = instruction.accounts.split_at_checked(legacy.position) else {
        return;
    };
    if after.first().and_then(|index| keys.get(usize::from(*index))) == Some(&legacy.first) {
        return;
    }
    let placeholders = vec![before[0]; legacy.labels.len()];
    let padded = CompiledInstruction {
        accounts: [before, &placeholders, after].concat(),
        ..instruction.clone()
    };
    let stack_height = match shown {
        UiParsedInstruction::Parsed(parsed) => parsed.stack_height,
        UiParsedInstruction::PartiallyDecoded(raw) => raw.stack_height,
    };
    let Ok(mut parsed) = parse_instruction::parse(&stake::ID, &padded, keys, stack_height) else {
        return;
    };
    if let Some(info) = parsed.parsed["info"].as_object_mut() {
        info.retain(|label, _| !legacy.labels.contains(&label.as_str()));
    }
    *shown = UiParsedInstruction::Parsed(parsed);
}
