//! Localnets that a benchmark or a scenario runs for itself.

pub(crate) mod conditions;
pub(crate) mod stage;
pub(crate) mod temporary;
