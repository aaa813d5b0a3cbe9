//! What keeps released programs and scenario files working.
//!
//! Programs build [`Rules`] with a literal and call its setters, so its two lists are the only place for [`Settings`].
//! They are entries of `always`, which no other module sees. So are [`NodeSettings`].

pub(crate) mod wording;

use crate::{NodeSettings, Protocol, Rule, Rules, Scenario, Settings, rule::Fact};

pub use crate::Action as Deed;

impl Rules {
    /// The rules under `always`.
    pub(crate) fn always_rules(&self) -> impl Iterator<Item = &Rule> + Clone {
        self.always.iter().filter(|rule| !matches!(rule.fact, Fact::Settings(_) | Fact::NodeSettings(_)))
    }

    pub(crate) fn settings(&self) -> Settings {
        let stored = |rule: &Rule| if let Fact::Settings(settings) = rule.fact { Some(settings) } else { None };
        self.always.iter().find_map(stored).unwrap_or_default()
    }

    pub(crate) fn set_settings(&mut self, settings: Settings) {
        self.always.retain(|rule| !matches!(rule.fact, Fact::Settings(_)));
        if settings != Settings::default() {
            self.always.push(Rule::unchecked("settings", Fact::Settings(settings)));
        }
    }

    /// Whether the file has `allow-halt = true`.
    #[must_use]
    pub fn allows_halt(&self) -> bool {
        self.settings().allow_halt
    }

    /// Sets `allow-halt`.
    pub fn set_allow_halt(&mut self, allow_halt: bool) {
        self.set_settings(Settings { allow_halt, ..self.settings() });
    }

    /// The only protocol under which the rules hold, if the file names one.
    #[must_use]
    pub fn protocol(&self) -> Option<Protocol> {
        self.settings().protocol
    }

    /// Sets [`Self::protocol`].
    pub fn set_protocol(&mut self, protocol: Option<Protocol>) {
        self.set_settings(Settings { protocol, ..self.settings() });
    }
}

impl Scenario {
    /// Its settings.
    #[must_use]
    pub fn settings(&self) -> Settings {
        self.rules.settings()
    }

    /// Replaces its settings.
    pub fn set_settings(&mut self, settings: Settings) {
        self.rules.set_settings(settings);
    }

    /// The validator settings of single nodes.
    #[must_use]
    pub fn node_settings(&self) -> NodeSettings {
        let stored = |rule: &Rule| if let Fact::NodeSettings(all) = &rule.fact { Some(all.clone()) } else { None };
        self.rules.always.iter().find_map(stored).unwrap_or_default()
    }

    /// Replaces them.
    pub fn set_node_settings(&mut self, settings: NodeSettings) {
        let always = &mut self.rules.always;
        always.retain(|rule| !matches!(rule.fact, Fact::NodeSettings(_)));
        if !settings.is_empty() {
            // `Settings` stays last, so that equal scenarios compare equal whatever was set first.
            let at = always.iter().position(|rule| matches!(rule.fact, Fact::Settings(_))).unwrap_or(always.len());
            always.insert(at, Rule::unchecked("node settings", Fact::NodeSettings(settings)));
        }
    }

    /// Reads [`Settings::instant`].
    #[must_use]
    pub fn is_instant(&self) -> bool {
        self.settings().instant
    }

    /// Sets [`Settings::instant`].
    pub fn set_instant(&mut self, instant: bool) {
        self.set_settings(Settings { instant, ..self.settings() });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_independent_of_each_other_and_of_the_rules() {
        let plain: Scenario = "slots = 9\nrules.always = ['no two roots']".parse().unwrap();
        let mut scenario = plain.clone();
        scenario.set_instant(true);
        scenario.rules.set_protocol(Some(Protocol::Alpenglow));
        scenario.rules.set_allow_halt(true);
        assert_eq!(
            scenario.settings(),
            Settings { allow_halt: true, protocol: Some(Protocol::Alpenglow), instant: true }
        );
        assert!(scenario.rules.always_rules().eq(&plain.rules.always));
        assert_eq!(scenario.to_string().parse(), Ok(scenario.clone()));
        scenario.set_settings(Settings::default());
        assert_eq!(scenario, plain);
    }
}
