//! The flags of a command line that only Agave has, sorted by what becomes of them.

use super::table::{self, Choice, Effect, Values};
use anyhow::{Context as _, bail, ensure};
use std::fmt;

const NEEDLESS: &str = "that is how Sundog always runs";

/// One of Agave's flags, with one of its values. It displays as its name.
pub(super) struct Flag<'a> {
    name: &'a str,
    pub(super) value: Option<&'a str>,
    effect: Effect,
}

impl<'a> Flag<'a> {
    /// Reads `NAME` or `NAME=VALUE`.
    fn parse(text: &'a str) -> anyhow::Result<Self> {
        let (name, value) = text
            .split_once('=')
            .map_or((text, None), |(name, value)| (name, Some(value)));
        let (effect, expected) = table::find(name).with_context(|| format!("Agave has no flag --{name}; omit it"))?;
        match expected {
            Values::Zero => ensure!(value.is_none(), "--{name} takes no value; omit the value"),
            Values::One | Values::Many => ensure!(value.is_some(), "--{name} needs a value; add one, or omit the flag"),
            Values::Optional => {}
        }
        Ok(Self { name, value, effect })
    }

    /// The value of a flag that must have one.
    pub(super) fn text(&self) -> &'a str {
        self.value.unwrap_or_default()
    }

    pub(super) fn number(&self) -> anyhow::Result<u64> {
        self.text()
            .parse()
            .ok()
            .with_context(|| format!("{self} {} is not a number; use digits only", self.text()))
    }
}

impl fmt::Display for Flag<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "--{}", self.name)
    }
}

/// Agave's flags on one command line, none of which is refused outright.
pub(super) struct Line<'a>(Vec<Flag<'a>>);

impl<'a> Line<'a> {
    /// Reports all refused flags at once, so that one edit fixes the script.
    pub(super) fn parse(texts: &'a [String]) -> anyhow::Result<Self> {
        let mut flags = Vec::new();
        let mut refusals = Vec::new();
        for text in texts {
            let flag = Flag::parse(text)?;
            let refusal = match flag.effect {
                Effect::Refused(why) => Some(format!("{flag}: {why}")),
                Effect::Capacity(_) if flag.number()? == 0 => Some(format!(
                    "{flag} 0: Sundog cannot turn that off; omit it, and use a firewall to limit access"
                )),
                _ => None,
            };
            if let Some(refusal) = refusal.filter(|refusal| !refusals.contains(refusal)) {
                refusals.push(refusal);
            }
            flags.push(flag);
        }

        if !refusals.is_empty() {
            bail!(refusals.join("\n"));
        }
        Ok(Self(flags))
    }

    /// The first flag that makes this choice.
    pub(super) fn get(&self, choice: Choice) -> Option<&Flag<'a>> {
        self.all(choice).next()
    }

    pub(super) fn all(&self, choice: Choice) -> impl Iterator<Item = &Flag<'a>> {
        self.0.iter().filter(move |flag| flag.effect == Effect::Applied(choice))
    }

    /// The first flag that gives an address for other machines to use.
    pub(super) fn advertised_address(&self) -> Option<&Flag<'a>> {
        let is_local = |flag: &Flag<'_>| {
            ["127.", "localhost:", "[::1]"]
                .iter()
                .any(|host| flag.text().starts_with(host))
        };
        self.0
            .iter()
            .find(|flag| flag.effect == table::ADVERTISED && !is_local(flag))
    }

    /// Names the flags that have no effect, with one notice for each reason.
    pub(super) fn notices(&self) -> Vec<String> {
        let mut groups: Vec<(&str, Vec<String>)> = Vec::new();
        for flag in &self.0 {
            let reason = match flag.effect {
                Effect::Needless | Effect::Applied(Choice::FullRpc) => NEEDLESS,
                Effect::Capacity(reason) | Effect::Unused(reason) => reason,
                _ => continue,
            };
            let name = flag.to_string();
            match groups.iter_mut().find(|(listed, _)| *listed == reason) {
                Some((_, names)) if names.contains(&name) => {}
                Some((_, names)) => names.push(name),
                None => groups.push((reason, vec![name])),
            }
        }

        let mut notices = Vec::new();
        for (reason, names) in groups {
            let verb = if names.len() == 1 { "has" } else { "have" };
            notices.push(format!("{} {verb} no effect here: {reason}", names.join(", ")));
        }
        notices
    }
}
