//! Turbine: the paths that shreds take between processes.

mod shred_timelines;
