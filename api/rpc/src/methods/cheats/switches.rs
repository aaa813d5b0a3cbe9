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
/// Surfpool can lock these too. Sundog never serves them.
const SURFPOOL_ADMIN_METHODS: [&str; 5] = [
    "exit",
    "loadPlugin",
    "reloadPlugin",
    "snapshotSubscribe",
    "unloadPlugin",
];
const AIRDROP: &str = "requestAirdrop";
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
    locked: LockedMethods,
}

/// The methods of `--lock-cheatcodes`, which a node refuses for as long as it runs.
#[derive(Clone, Debug, Default)]
pub struct LockedMethods(BTreeSet<&'static str>);

impl LockedMethods {
    /// Reads a list of methods. `all` stands for every cheatcode and `requestAirdrop`.
    ///
    /// # Errors
    /// If a name is no such method.
    pub fn parse(names: &[String]) -> Result<Self, String> {
        let mut locked = BTreeSet::new();
        for name in names.iter().map(|name| name.trim()) {
            let named = cheatcodes()
                .chain([AIRDROP])
                .filter(|method| name == "all" || name == *method);
            let named = Vec::from_iter(named);
            if named.is_empty() && !SURFPOOL_ADMIN_METHODS.contains(&name) {
                return Err(format!(
                    "--lock-cheatcodes cannot lock `{name}`; pass `all`, cheatcodes or {AIRDROP}"
                ));
            }
            locked.extend(named);
        }
        Ok(Self(locked))
    }
}

impl Switches {
    pub(crate) fn new(locked: LockedMethods) -> Self {
        Self {
            locked,
            ..Self::default()
        }
    }

    fn disabled(&self) -> MutexGuard<'_, BTreeSet<&'static str>> {
        lock(&self.disabled)
    }

    /// Refuses a method that is disabled.
    pub(crate) fn check(&self, method: &str) -> Result<(), RpcError> {
        if self.locked.0.contains(method) || is_cheatcode(method) && self.disabled().contains(method) {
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
                    if self.locked.0.contains(name.as_str()) {
                        return Err("Cheatcode is locked");
                    }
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

    #[test]
    fn nothing_enables_a_locked_method() {
        let locking = |names: &[&str]| {
            LockedMethods::parse(&Vec::from_iter(names.iter().map(ToString::to_string))).map(Switches::new)
        };
        let some = locking(&[PAUSE, "exit"]).expect("both can be locked");
        assert_eq!(some.enable(listed(&[PAUSE])), Err("Cheatcode is locked"));
        assert_eq!(some.enable(Selection::All("all".to_owned())), Ok(()));
        assert_eq!(allowed(&some), [false, true, true, true]);
        assert!(some.check(AIRDROP).is_ok());

        let all = locking(&["all"]).expect("a valid list");
        assert_eq!(allowed(&all), [false, false, false, true]);
        assert!(all.check(AIRDROP).is_err() && all.check("sundog_activateFeature").is_err());
        assert!(locking(&["getSlot"]).is_err_and(|why| why.contains("`getSlot`")));
    }
}
