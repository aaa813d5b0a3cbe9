//! The program that a localnet stands in for.

use super::{table::Flag, test_validator};
use crate::directory::search::USUAL_DIR;
use serde::{Deserialize, Serialize};
use std::{env, path::Path};
use sundog_console::events::Problem;

/// The name under which Anchor looks for Surfpool.
pub const SURFPOOL: &str = "surfpool";
/// Names the program that `sundog test` replaces with this localnet. The process does not take that name, because suites
/// run `pkill` on it.
pub(crate) const PROGRAM_VARIABLE: &str = "_SUNDOG_DEFAULTS_OF";

/// Whose defaults and flag names apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Persona {
    Sundog,
    /// Agave's directory, stake and inflation.
    TestValidator,
    /// Mainnet's rent, and the genesis hash of a fork's source.
    Surfpool,
}

impl Persona {
    pub(super) fn of_this_process() -> Self {
        let replaced = env::var(PROGRAM_VARIABLE).unwrap_or_default();
        if replaced == SURFPOOL {
            Self::Surfpool
        } else if replaced == test_validator::NAME || test_validator::is_called_as_test_validator() {
            Self::TestValidator
        } else {
            Self::Sundog
        }
    }

    /// The localnet's directory without `--dir`.
    pub fn default_dir(self) -> &'static Path {
        Path::new(if self == Self::TestValidator {
            test_validator::DIR
        } else {
            USUAL_DIR
        })
    }

    /// Names a problem's flags as this program's user passes them.
    pub fn respell(self, problem: Problem) -> Problem {
        problem.respelled(|name| Flag::named(name).map(|flag| self.spell(flag)))
    }

    /// What this program's user passes for an option.
    pub(crate) fn spell(self, flag: Flag) -> String {
        let name = match flag {
            _ if self != Self::Surfpool => flag.row().name,
            // Each port has its own directory.
            Flag::RpcPort | Flag::Dir => "port",
            Flag::WebsocketPort => "ws-port",
            Flag::BindAddress => "host",
            Flag::Fork => "rpc-url",
            Flag::Alpenglow => "feature alpenglow",
            _ => flag.row().name,
        };
        format!("--{name}")
    }
}
