//! Tests of the whole way from flags to a localnet's directory, without starting nodes.

mod cloning;
mod directories;
mod forks;

use crate::genesis::plan::tests::parsed;
use serde_json::{Value, json};
use solana_account::Account;
use solana_account_decoder::{UiAccountEncoding, encode_ui_account};
use solana_address::Address;

const fn address(number: u8) -> Address {
    Address::new_from_array([number; 32])
}

fn encoded(account: &Account) -> Value {
    json!(encode_ui_account(&Address::default(), account, UiAccountEncoding::Base64, None, None))
}
