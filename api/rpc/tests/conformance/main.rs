//! The RPC against a node that is made of fixed facts: what is asked and what exactly is answered.

mod answers;
mod fake;
mod fees;
mod hostile;
mod instructions;
mod limits;
mod parsed;
mod preflights;
mod shapes;
mod staking;
mod subscribers;
mod votes;
