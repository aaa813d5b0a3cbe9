//! The methods that providers add to Agave's.

pub(crate) mod fees;
pub(crate) mod jito;
pub(crate) mod out_of_scope;
