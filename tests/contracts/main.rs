//! What every change must preserve: the architecture rules, and agreement with recorded Agave clusters.

mod architecture;
mod runs;
mod snapshots;
