//! Turbine and repair: blocks arrive despite loss, floods and Byzantine leaders.

mod byzantine_leaders;
mod byzantine_validators;
mod distance;
mod floods;
mod repair_abuse;
mod shred_timelines;
mod turbine_scale;
