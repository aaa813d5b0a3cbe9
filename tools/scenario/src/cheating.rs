//! Cheatcodes in words, as scenario steps and `sundog localnet` take them.

use clap::{ArgGroup, Args, Subcommand};
use std::fmt::{self, Display};
use sundog_cheats::{AccountChange, Cheat, Destination, Payload, TokenChange, token};
use sundog_faults::{Refusal, refuse};
use sundog_runtime::{
    Rules,
    rules::{Support, gate_address},
};
use sundog_types::Pubkey;

/// What rules call the last cheat's transaction.
pub(crate) const NAME: &str = "cheat";

/// A cheatcode.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum Cheating {
    /// Cheatcode: change, create or remove an account. Fields that are left out stay.
    SetAccount {
        /// The account's address.
        address: Pubkey,
        /// The balance; 0 removes the account.
        #[arg(long)]
        lamports: Option<u64>,
        /// The program that owns the account.
        #[arg(long, value_name = "ADDRESS")]
        owner: Option<Pubkey>,
        /// All of its data.
        #[arg(long, value_name = "HEX")]
        data: Option<String>,
        /// Whether the account is a program.
        #[arg(long, value_name = "BOOL")]
        executable: Option<bool>,
    },
    /// Cheatcode: change or create an owner's associated token account.
    SetTokenAccount {
        /// The wallet's address.
        owner: Pubkey,
        /// The token's mint.
        mint: Pubkey,
        /// The balance, in base units.
        #[arg(long)]
        amount: Option<u64>,
        /// The token account's state.
        #[arg(long, value_parser = token::STATES)]
        state: Option<String>,
        /// The address that may spend the delegated amount.
        #[arg(long, value_name = "ADDRESS")]
        delegate: Option<Pubkey>,
        /// What the delegate may spend, in base units.
        #[arg(long, value_name = "AMOUNT")]
        delegated_amount: Option<u64>,
        /// The token program. Default: SPL Token.
        #[arg(long, value_name = "ADDRESS")]
        program: Option<Pubkey>,
    },
    /// Cheatcode: move the chain's slot, epoch and time forward.
    #[command(group(ArgGroup::new("destination").required(true)))]
    TimeTravel {
        /// Move to this time, in seconds since the Unix epoch.
        #[arg(long, group = "destination", value_name = "SECONDS")]
        timestamp: Option<i64>,
        /// Move to this slot.
        #[arg(long, group = "destination")]
        slot: Option<u64>,
        /// Move to this epoch.
        #[arg(long, group = "destination")]
        epoch: Option<u64>,
    },
    /// Cheatcode: freeze the time and the slot that programs and clients see.
    PauseClock,
    /// Cheatcode: let the time and the slot continue.
    ResumeClock,
    /// Cheatcode: remove an account, so that a fork fetches it again.
    ResetAccount {
        /// The account's address.
        address: Pubkey,
    },
    /// Cheatcode: write an upgradeable program's code.
    WriteProgram {
        /// The program's address.
        program: Pubkey,
        /// The code in hex. On the command line, also the path of a .so file.
        code: String,
        /// Where in the program to write the code, in bytes.
        #[arg(long, default_value_t = 0)]
        offset: u64,
        /// Also set the upgrade authority.
        #[arg(long, value_name = "ADDRESS")]
        authority: Option<Pubkey>,
    },
    /// Cheatcode: set a program's upgrade authority, or remove it if none is given.
    SetProgramAuthority {
        /// The program's address.
        program: Pubkey,
        /// The new upgrade authority.
        authority: Option<Pubkey>,
    },
    /// Cheatcode: make a feature gate pending, so that the next epoch activates it.
    ActivateFeature(Activation),
}

/// The arguments of `activate-feature`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct Activation {
    /// The gate's name or address. `sundog features` lists them.
    pub gate: String,
    /// Wait until the gate has taken effect.
    #[arg(long)]
    pub wait: bool,
    /// Move the clock to the epoch in which it takes effect, and wait until it has.
    #[arg(long)]
    pub travel: bool,
}

impl Activation {
    /// Whether the command ends only once the gate is in effect.
    #[must_use]
    pub const fn waits(&self) -> bool {
        self.wait || self.travel
    }

    /// The gate's address under the rules of a chain with cheatcodes.
    pub(crate) fn address(&self) -> Result<Pubkey, Refusal> {
        let address = known_gate(&self.gate)?;
        match Rules::default().gate(&address) {
            Some(gate) if gate.support == Support::Unsupported => {
                Err(Refusal(sundog_cheats::Refusal::UnsupportedGate(gate.name).to_string()))
            }
            _ => Ok(address),
        }
    }
}

/// The address of a gate that a scenario's chain knows.
pub(crate) fn known_gate(text: &str) -> Result<Pubkey, Refusal> {
    let address = gate_address(text, Rules::default()).map_err(Refusal)?;
    let unknown = || Refusal(sundog_cheats::Refusal::UnknownGate(address).to_string());
    Rules::default().gate(&address).map(|gate| gate.id).ok_or_else(unknown)
}

fn hex(text: &str) -> Result<Vec<u8>, Refusal> {
    sundog_cheats::from_hex(text)
        .map_err(|why| Refusal(format!("the data is not hex ({why}); write bytes such as 01ff")))
}

impl Cheating {
    /// The cheat that these words ask for.
    ///
    /// # Errors
    /// If data is not hex, or a feature gate is unknown.
    pub fn cheat(&self) -> Result<Cheat, Refusal> {
        Ok(match self.clone() {
            Self::SetAccount {
                address,
                lamports,
                owner,
                data,
                executable,
            } => {
                let data = data.as_deref().map(hex).transpose()?;
                Cheat::SetAccount {
                    address,
                    change: AccountChange {
                        lamports,
                        data,
                        owner,
                        executable,
                        rent_epoch: None,
                    },
                }
            }
            Self::SetTokenAccount {
                owner,
                mint,
                amount,
                state,
                delegate,
                delegated_amount,
                program,
            } => {
                let state = state
                    .and_then(|name| token::STATES.iter().position(|state| *state == name))
                    .map(|at| at as u8);
                let change = TokenChange {
                    amount,
                    state,
                    delegate: delegate.map(Some),
                    delegated_amount,
                    close_authority: None,
                };
                Cheat::SetTokenAccount {
                    owner,
                    mint,
                    program: program.unwrap_or(token::TOKEN),
                    change,
                }
            }
            Self::TimeTravel {
                timestamp: Some(seconds),
                ..
            } => Cheat::TimeTravel(Destination::Timestamp(seconds)),
            Self::TimeTravel { epoch: Some(epoch), .. } => Cheat::TimeTravel(Destination::Epoch(epoch)),
            Self::TimeTravel { slot, .. } => Cheat::TimeTravel(Destination::Slot(slot.unwrap_or(0))),
            Self::PauseClock => Cheat::PauseClock,
            Self::ResumeClock => Cheat::ResumeClock,
            Self::ResetAccount { address } => Cheat::ResetAccount(address),
            Self::WriteProgram {
                program,
                code,
                offset,
                authority,
            } => Cheat::WriteProgram {
                program,
                offset,
                bytes: hex(&code)?,
                authority,
            },
            Self::SetProgramAuthority { program, authority } => Cheat::SetProgramAuthority { program, authority },
            Self::ActivateFeature(activation) => Cheat::ActivateFeature {
                gate: activation.address()?,
                travel: activation.travel,
            },
        })
    }

    /// The cheat as the one transaction that a step sends.
    pub(crate) fn payload(&self) -> Result<Payload, Refusal> {
        let cheat = match self.cheat()? {
            Cheat::SetAccount { address, change } => Cheat::PutAccount { address, change },
            cheat => cheat,
        };
        match Payload::of(vec![cheat], 0) {
            Ok((parts, payload)) if parts.is_empty() => Ok(payload),
            _ => refuse!("a step's cheat must fit one transaction; write at most 3,700 bytes at a time"),
        }
    }
}

/// A flag with its value, if it has one.
fn flag(name: &str, value: Option<impl Display>) -> String {
    value.map(|value| format!(" --{name}={value}")).unwrap_or_default()
}

impl Display for Cheating {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = match self.clone() {
            Self::SetAccount {
                address,
                lamports,
                owner,
                data,
                executable,
            } => vec![
                format!("set-account {address}"),
                flag("lamports", lamports),
                flag("owner", owner),
                flag("data", data),
                flag("executable", executable),
            ],
            Self::SetTokenAccount {
                owner,
                mint,
                amount,
                state,
                delegate,
                delegated_amount,
                program,
            } => vec![
                format!("set-token-account {owner} {mint}"),
                flag("amount", amount),
                flag("state", state),
                flag("delegate", delegate),
                flag("delegated-amount", delegated_amount),
                flag("program", program),
            ],
            Self::TimeTravel { timestamp, slot, epoch } => {
                vec![
                    "time-travel".to_owned(),
                    flag("timestamp", timestamp),
                    flag("slot", slot),
                    flag("epoch", epoch),
                ]
            }
            Self::PauseClock => vec!["pause-clock".to_owned()],
            Self::ResumeClock => vec!["resume-clock".to_owned()],
            Self::ResetAccount { address } => vec![format!("reset-account {address}")],
            Self::WriteProgram {
                program,
                code,
                offset,
                authority,
            } => {
                vec![
                    format!("write-program {program} {code} --offset={offset}"),
                    flag("authority", authority),
                ]
            }
            Self::SetProgramAuthority { program, authority } => {
                vec![
                    format!("set-program-authority {program}"),
                    authority.map(|key| format!(" {key}")).unwrap_or_default(),
                ]
            }
            Self::ActivateFeature(Activation { gate, wait, travel }) => {
                let switch = |is_set, name: &str| if is_set { format!(" --{name}") } else { String::new() };
                vec![
                    format!("activate-feature {gate}"),
                    switch(wait, "wait"),
                    switch(travel, "travel"),
                ]
            }
        };
        f.write_str(&parts.concat())
    }
}

#[cfg(test)]
mod tests {
    use crate::Action;

    #[test]
    fn every_cheat_keeps_the_case_of_its_addresses_and_prints_as_it_was_read() {
        for line in [
            "set-account KEY --lamports=5 --owner=KEY --data=0aff --executable=true",
            "set-token-account KEY KEY --amount=1 --state=frozen --delegate=KEY --delegated-amount=1 --program=KEY",
            "time-travel --epoch=3",
            "pause-clock",
            "resume-clock",
            "reset-account KEY",
            "write-program KEY 7f45 --offset=8 --authority=KEY",
            "set-program-authority KEY KEY",
        ] {
            let line = line.replace("KEY", &sundog_cheats::token::TOKEN.to_string());
            let action: Action = line.parse().expect("a cheat");
            assert_eq!(action.to_string(), line);
            assert!(matches!(action, Action::Cheat(cheating) if cheating.payload().is_ok()));
        }
        assert!(
            ["time-travel", "time-travel --slot 1 --epoch 1", "reset-account x"]
                .iter()
                .all(|line| line.parse::<Action>().is_err())
        );
    }
}
