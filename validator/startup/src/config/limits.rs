//! Turns settings into limits on how much gossip a node processes.

use super::key;
use super::settings::{LIMITS, Limit, Settings};
use sundog_gossip::PacketLimits;
use sundog_types::rate::Rate;

/// The limits that the settings ask for. The burst of each limit changes in proportion to its rate per second.
#[must_use]
pub fn packet_limits(settings: &Settings) -> PacketLimits {
    let mut limits = PacketLimits::default();
    for Limit { setting, rate, .. } in LIMITS {
        if let Some(per_second) = setting(settings) {
            let rate = rate(&mut limits);
            let burst = u64::from(rate.burst) * u64::from(per_second) / u64::from(rate.per_second.max(1));
            *rate = Rate::new(per_second, u32::try_from(burst.max(1)).unwrap_or(u32::MAX));
        }
    }
    limits
}

/// The key of a limit that is set to 0, if there is one.
#[must_use]
pub fn zero(settings: &Settings) -> Option<String> {
    LIMITS
        .iter()
        .find(|limit| (limit.setting)(settings) == Some(0))
        .map(|limit| key(limit.name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use toml::Table;

    #[test]
    fn the_default_settings_give_the_default_limits() {
        assert_eq!(packet_limits(&Settings::defaults()), PacketLimits::default());
        assert_eq!(packet_limits(&Settings::default()), PacketLimits::default());
    }

    #[test]
    fn each_setting_sets_its_own_limit_and_the_burst_goes_with_it() {
        for Limit { name, rate, .. } in LIMITS {
            let key = key(name);
            let set = |per_second: u32| -> Settings {
                Table::from_iter([(key.clone(), per_second.into())])
                    .try_into()
                    .expect("a number")
            };
            let usual = *rate(&mut PacketLimits::default());
            let mut limits = packet_limits(&set(usual.per_second * 2));
            assert_eq!(
                *rate(&mut limits),
                Rate::new(usual.per_second * 2, usual.burst * 2),
                "{key}"
            );
            *rate(&mut limits) = usual;
            assert_eq!(limits, PacketLimits::default(), "{key} sets nothing else");
            assert_eq!(zero(&set(0)), Some(key));
        }
    }
}
