//! What a call's result claims about a payment, judging by its fields and by how they differ from the calm run's.
//!
//! A *call* goes from a test into the *product*, which is the code under test. The *calm run* has no faults.
//!
//! | file | job |
//! |---|---|
//! | `field.rs` | parses the fields of a result |
//! | `vocabulary.rs` | knows what the words in names, values and error messages mean |
//! | `claims.rs` | reads one result alone: does it affirm the payment, doubt it, or deny it? |
//! | `diff.rs` | compares a result with the calm run's |

mod claims;
mod diff;
mod field;
mod vocabulary;

pub(super) use claims::{Affirmation, affirmation, caveat, is_bare_denial, is_receipt, is_typed_denial, worded_denial};
pub(super) use diff::{Change, change, has_longer_list, has_unknown_label, mark_varying};
