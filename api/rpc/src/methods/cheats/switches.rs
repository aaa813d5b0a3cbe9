//! The methods that turn cheatcodes off and on. They configure the node that is called, and are not chain state.

use super::{cheater, is_cheatcode};
use crate::{
    Chain, Commitment, RpcError,
    methods::{METHODS, with_context},
    params::Params,
};
use serde::Deserialize;
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard},
};
use sundog_types::lock;

/// These two can be disabled only with `lockout`, because nothing could enable them again.
const CONTROLS: [&str; 2] = ["surfnet_enableCheatcode", "surfnet_disableCheatcode"];
/// Surfpool's cheatcodes that Sundog lacks. A list of cheatcodes may still name them.
const UNSUPPORTED: [&str; 2] = ["surfnet_registerScenario", "surfnet_setSupply"];
const UNKNOWN: &str = "Invalid cheatcode rpc method";

/// The string `"all"`, or a list of methods.
#[derive(Deserialize)]
#[serde(untagged, expecting = "expected \"all\" or a list of cheatcodes")]
enum Selection {
    All(String),
    Listed(Vec<String>),
}

#[derive(Default, Deserialize)]
struct Config {
    lockout: Option<bool>,
}

fn cheatcodes() -> impl Iterator<Item = &'static str> {
    METHODS
        .iter()
        .map(|(name, _)| *name)
        .filter(|name| is_cheatcode(name))
        .chain(UNSUPPORTED)
}

fn find(name: &str) -> Result<&'static str, &'static str> {
    cheatcodes().find(|known| *known == name).ok_or(UNKNOWN)
}

/// The cheatcodes that a node refuses. The reasons for an error are Surfpool's, and a call that fails changes nothing.
#[derive(Debug, Default)]
pub(crate) struct Switches {
    disabled: Mutex<BTreeSet<&'static str>>,
}

impl Switches {
    fn disabled(&self) -> MutexGuard<'_, BTreeSet<&'static str>> {
        lock(&self.disabled)
    }

    /// Refuses a method that is disabled.
    pub(crate) fn check(&self, method: &str) -> Result<(), RpcError> {
        if is_cheatcode(method) && self.disabled().contains(method) {
            return Err(RpcError::invalid_request(format!(
                "Cheatcode rpc method: {method} is currently disabled"
            )));
        }
        Ok(())
    }

    fn disable(&self, selection: Selection, lockout: bool) -> Result<(), &'static str> {
        let mut disabled = self.disabled();
        let mut changed = disabled.clone();
        match selection {
            Selection::All(word) if word == "all" => {
                changed.extend(cheatcodes().filter(|name| lockout || !CONTROLS.contains(name)));
            }
            Selection::All(_) => {
                return Err(
                    "Invalid option provided for disabling all cheatcodes. Try using 'all' or providing an \
                    array of specific cheatcodes",
                );
            }
            Selection::Listed(names) => {
                for name in &names {
                    if !lockout && CONTROLS.contains(&name.as_str()) {
                        return Err(
                            "Cannot disable surfnet_enableCheatcode or surfnet_disableCheatcode rpc method \
                            when lockout is not enabled",
                        );
                    }
                    if !changed.insert(find(name)?) {
                        return Err("Cheatcode already disabled");
                    }
                }
            }
        }
        *disabled = changed;
        Ok(())
    }

    fn enable(&self, selection: Selection) -> Result<(), &'static str> {
        let mut disabled = self.disabled();
        let mut changed = disabled.clone();
        match selection {
            Selection::All(word) if word == "all" => changed.clear(),
            Selection::All(_) => {
                return Err(
                    "Invalid option provided for enabling all cheatcodes. Try using 'all' or providing an \
                    array of specific cheatcodes",
                );
            }
            Selection::Listed(names) => {
                for name in &names {
                    if !changed.remove(find(name)?) {
                        return Err("Cheatcode isn't disabled");
                    }
                }
            }
        }
        *disabled = changed;
        Ok(())
    }
}

fn respond(chain: &dyn Chain, verb: &str, outcome: Result<(), &str>) -> Result<Value, RpcError> {
    if let Err(why) = outcome {
        let data = json!(format!("Unable to {verb} cheatcode: {why}"));
        return Err(RpcError::invalid_request("Invalid request").with_data(data));
    }
    with_context(chain, chain.bank(Commitment::Confirmed).slot().get(), Value::Null)
}

/// `surfnet_disableCheatcode`
pub(in crate::methods) fn disable_cheatcode(
    chain: &dyn Chain,
    switches: &Switches,
    mut params: Params,
) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(1, 2)?;
    let selection = params.take(0)?;
    let lockout = params.config::<Config>(1)?.lockout == Some(true);
    respond(chain, "disable", switches.disable(selection, lockout))
}

/// `surfnet_enableCheatcode`
pub(in crate::methods) fn enable_cheatcode(
    chain: &dyn Chain,
    switches: &Switches,
    mut params: Params,
) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(1, 1)?;
    respond(chain, "enable", switches.enable(params.take(0)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAUSE: &str = "surfnet_pauseClock";

    fn listed(names: &[&str]) -> Selection {
        Selection::Listed(names.iter().map(ToString::to_string).collect())
    }

    fn allowed(switches: &Switches) -> [bool; 4] {
        [PAUSE, "surfnet_setAccount", CONTROLS[0], "getSlot"].map(|method| switches.check(method).is_ok())
    }

    #[test]
    fn a_list_with_one_bad_entry_changes_nothing() {
        let switches = Switches::default();
        for bad in ["getSlot", "surfnet_nothing", PAUSE, CONTROLS[0]] {
            assert!(switches.disable(listed(&[PAUSE, bad]), false).is_err(), "{bad}");
        }
        assert_eq!(allowed(&switches), [true; 4]);
        assert_eq!(switches.disable(listed(&[PAUSE]), false), Ok(()));
        assert_eq!(
            switches.enable(listed(&[PAUSE, "surfnet_setAccount"])),
            Err("Cheatcode isn't disabled")
        );
        assert_eq!(allowed(&switches), [false, true, true, true]);
    }

    #[test]
    fn only_a_lockout_disables_the_method_that_enables() {
        let switches = Switches::default();
        assert_eq!(switches.disable(Selection::All("all".to_owned()), false), Ok(()));
        assert_eq!(allowed(&switches), [false, false, true, true]);
        assert_eq!(switches.enable(listed(&[PAUSE])), Ok(()));
        assert_eq!(allowed(&switches), [true, false, true, true]);
        assert_eq!(switches.disable(Selection::All("all".to_owned()), true), Ok(()));
        assert_eq!(allowed(&switches), [false, false, false, true]);
    }
}
