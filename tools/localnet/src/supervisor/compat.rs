//! The released path of the control connection, which a console has too.

pub use crate::console::control;
